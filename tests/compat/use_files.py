"""Makes a release write which use an approval is for, and who owns it. `test_use_files.py` reads that."""

from pathlib import Path

import tour
from backup_files import found_alone
from machine import Machine
from request_files import OPTIONS
from stop_files import save

SYSTEM = "urn:model:Sepsis"
APPROVED = "ward@clinic.example"
PROPOSED = "kitchen@clinic.example"


def import_row(host: Machine, row: str, options: str = "") -> None:
    (host.home / "systems.csv").write_text(f"name,owner,owner mail,purpose\n{row}\n")
    host.run(f"inventory import systems.csv {options}")
    (host.home / "systems.csv").unlink()


def propose_on_the_page(host: Machine, form: str) -> None:
    with host.serve(OPTIONS) as chair:
        chair.token = (host.home / "token").read_text()
        chair.post_form("/propose", f"kind=authorize-model&title=Title&approve=on&{form}", status=303)


def found_with_a_chair(program: Path, home: Path) -> Machine:
    host = found_alone(program, home)
    (home / "token").write_text(host.run("token create chair --scope read --scope sign")["secret"])
    return host


def second_use(program: Path, work: Path, saved: Path) -> None:
    """One department's use was revoked, and another department then had the same system approved."""
    host = found_with_a_chair(program, work / "departments")
    propose_on_the_page(host, f"subject={SYSTEM}&display_name=Sepsis&owner=Ward")
    tour.decide(host, f"revoke-model {SYSTEM}")
    propose_on_the_page(host, f"subject={SYSTEM}&display_name=Sepsis&owner=Theatre")
    save(saved, departments=host)


def renewal(program: Path, work: Path, saved: Path) -> None:
    """An approval for 30 days was at once renewed for another 10."""
    host = found_with_a_chair(program, work / "renewed")
    grant = tour.decide(host, f"authorize-model {SYSTEM} --duration 30d")
    propose_on_the_page(host, f"subject={SYSTEM}&replaces={grant}&duration=10d&extends=on")
    save(saved, renewed=host)


def owners(program: Path, work: Path, saved: Path) -> None:
    """The owner of an approved use has an address, and so has the owner of one that is still being voted on."""
    host = found_with_a_chair(program, work / "owners")
    import_row(host, f"Sepsis,Ward,{APPROVED},Warning", "--approve")
    import_row(host, f"Menu,Kitchen,{PROPOSED},Translation")
    save(saved, owners=host)
