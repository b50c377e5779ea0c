"""The Stop button on members' own servers, while the host is down."""

from board_site import says, sign
from common import check
from support.ports import free_port
from support.waiting import wait_until

MEMBERS = ["aurora", "birch", "coast", "delta"]
STOP = "[data-topic=stop]"


def stop_without_the_host(site):
    """One member's server signs for it, and the other member signs in the browser."""
    ports = {name: free_port() for name in MEMBERS}
    urls = {name: f"http://localhost:{port}" for name, port in ports.items()}

    def at(name):
        return "--ledger", site.dir / name, "--keys", site.dir / f"{name}-keys", "--state", site.dir / f"{name}-state"

    def serve(name, *options):
        listen = "--listen", f"127.0.0.1:{ports[name]}", "--url", urls[name], "--quiet", "--log", "error"
        return site.start(site.program, "serve", *listen, *at(name), *options, port=ports[name])

    def answer(name):
        return site.ask("triage", "--offline", *at(name))

    founding, founders = site.dir / "founding.json", []
    for name in MEMBERS:
        site.run("key", "new", name, *at(name))
        (site.dir / f"{name}.json").write_text(site.output("key", "show", name, *at(name)))
        founders += "--founder", site.dir / f"{name}.json"
    site.run("init", "--name", "Nordic", *founders, "--url", urls["aurora"], "--out", founding, *at("aurora"))
    for name in MEMBERS[1:]:
        site.run("founding", "sign", founding, *at(name))
    site.run("init", "--from", founding, *at("aurora"))
    approval = "--title", "Clinical use", "--approve", *at("aurora")
    votes = [site.run("propose", "authorize-model", model, *approval) for model in ("triage", "sepsis")]
    host = serve("aurora")
    for name in MEMBERS[1:]:
        site.run("join", urls["aurora"], *at(name))
    for name in "birch", "coast":
        for vote in votes:
            site.run("vote", vote["proposal_id"], "approve", *at(name))
    token = site.run("token", "create", "on-call", "--scope", "read", "--scope", "sign", *at("birch"))["secret"]
    serve("birch", "--access", "tokens", "--sign-as", "birch")
    serve("coast", "--access", "tokens")
    for name in "birch", "coast":
        wait_until(
            lambda name=name: len(site.run("status", *at(name))["reach"]["reached"]) == 2,
            f"{name} knows its peer",
        )
    site.run("status", *at("delta"))
    host.kill()

    birch = site.person(urls["birch"] + "/authorizations")
    birch.click("text=Log in with a token")
    birch.fill("#token", token)
    birch.click("form.login button")
    birch.click("tr:has-text('triage') th a")
    birch.click("main a.stop >> nth=0")
    birch.click("#freeze-only")
    birch.fill("[name=rationale]", "Wrong dosages.")
    sign(birch)
    missing = "Not stopped yet. Freezing it needs one more approval, from "
    says(birch, missing)
    check(answer("birch")["allowed"], "one of four stops nothing")

    coast = site.person(urls["coast"])
    key = site.dir / "coast-keys/coast.pem"
    coast.set_input_files("#login-file", key)
    says(coast, "coast", ".reader")
    wait_until(lambda: coast.reload() and coast.is_visible(STOP), "the stop reaches the other server")
    says(coast, missing, STOP)
    check("Nothing needs attention" not in coast.inner_text("main"), "Today does not play it down")
    site.inspect(coast, "pending-today")
    coast.click("a:text-is('Freeze it')")
    says(coast, "birch: Wrong dosages.", STOP)
    site.inspect(coast, "pending-stop")
    check(coast.locator("[data-freeze-only]").count() == 1, "joining a freeze does not also revoke")
    coast.set_input_files("#signing-key", key)
    sign(coast)
    says(coast, "Stopped; not in the ledger yet.")
    site.inspect(coast, "stopped-unrecorded")
    wait_until(lambda: not answer("birch")["allowed"], "the first server denies too")
    coast.goto(urls["coast"] + "/authorizations?subject=urn:model:triage")
    birch.goto(urls["birch"])
    for page in coast, birch:
        says(page, "Stopped; not in the ledger yet.", ".pending")
        check("Not frozen" not in page.inner_text("main"), "no page says the opposite")
    says(coast, "triage is denied here", "#answer")

    for name in "coast", "delta":
        site.run("stop", "sepsis", "--revoke", "--reason", "Late alarms", *at(name), code=3)
    birch.goto(urls["birch"] + "/stop?subject=urn:model:sepsis&freeze=on")
    sign(birch)
    wait_until(lambda: birch.reload() and "coast" in birch.inner_text(f"{STOP} strong"), "the revocation arrives")
    birch.goto(urls["birch"])
    birch.click("a:text-is('Stop it')")
    site.inspect(birch, "pending-vote")
    sign(birch)
    says(birch, "Stopped; not in the ledger yet.")
    check(site.ask("sepsis", "--offline", *at("birch"))["reason"] == "revoked", "joining the revocation needs no host")

    birch.goto(urls["birch"])
    serve("aurora")
    wait_until(lambda: birch.reload() and not birch.is_visible(".pending"), "the host records the stop")
    says(birch, "triage is frozen", "[data-topic=frozen]")
