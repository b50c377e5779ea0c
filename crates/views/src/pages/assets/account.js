// Founding, joining, logging in, and saving or changing a key.
/* global home, votingKeys, passkeys, canonical, notice, postJson, fetchPage, whileBusy, inputIn */

(() => {
  /**
   * @param {string} id A button or file input inside an `.account` part.
   * @param {(data: DOMStringMap, own: DOMStringMap) => Promise<unknown>} task Gets the data attributes of both.
   */
  function onUse(id, task) {
    const control = document.getElementById(id);
    const part = control?.closest(".account");
    if (!control || !(part instanceof HTMLElement)) return;
    control.addEventListener(control.matches("input") ? "change" : "click", () => whileBusy(part, () => task(part.dataset, control.dataset)));
  }

  /** @param {string} selector */
  async function chosenKey(selector) {
    const input = inputIn(document, selector);
    const file = input?.files?.[0];
    if (!input || !file) throw new Error("Choose your key file.");
    // Lets the same file be chosen again after a failure.
    return votingKeys.fromFile(file).finally(() => { input.value = ""; });
  }

  /**
   * Runs a task with the key that a part of the page is about.
   * @param {DOMStringMap} data
   * @param {(key: VotingKey) => Promise<unknown>} task
   * @param {string} input A file that is used instead of the passkey, if one is chosen.
   */
  const withOwnKey = ({ fingerprint }, task, input) =>
    votingKeys.use(inputIn(document, input)?.files?.length ? chosenKey(input) : passkeys.open(), async (key) => {
      if (key.fingerprint !== fingerprint) throw new Error("That is not the passkey or key file that you vote with here. If you have several, choose the newest.");
      return task(key);
    });

  /** @type {(id: string, isShown: boolean) => unknown} */
  const show = (id, isShown) => document.getElementById(id)?.toggleAttribute("hidden", !isShown);

  // Joining

  /**
   * @param {VotingKey} key
   * @param {DOMStringMap} invitation
   */
  async function join(key, { ledger, secret, founding, node = key.node }) {
    if (founding === undefined) {
      const proof = await key.sign("key-claim", canonical({ ledger, node, voting_key: key.publicKey }));
      await postJson(`/join/${secret}`, canonical({ node, proof, voting_key: key.publicKey }));
      await votingKeys.logIn(key);
    } else {
      await postJson(`/join/${secret}`, canonical({ voting_key: key.publicKey }));
    }
    await remember(key);
  }

  /** @param {VotingKey} key */
  async function remember(key) {
    localStorage.setItem(`own ${key.fingerprint}`, "yes");
    location.reload();
  }

  onUse("join-passkey", (data) =>
    votingKeys.use(passkeys.create(`${data.shown ?? data.name} (${data.group})`, `/join/${data.secret}/passkey`), (key) => join(key, data)));
  onUse("join-download", ({ name = "" }) => votingKeys.use(votingKeys.generate(), async (key) => key.download(name)));
  // Joining with the saved file proves that the download worked.
  onUse("join-file", (data) => votingKeys.use(chosenKey("#join-file"), (key) => {
    localStorage.setItem(`saved ${key.fingerprint}`, "yes");
    return join(key, data);
  }));

  // Founding

  const fingerprint = document.querySelector(".account[data-fingerprint]")?.getAttribute("data-fingerprint");
  if (localStorage.getItem(`own ${fingerprint}`)) {
    for (const part of document.querySelectorAll(".mine, .not-mine")) part.toggleAttribute("hidden");
  }
  onUse("founder-passkey", (data) => withOwnKey(data, remember, "#founder-file"));
  onUse("founder-file", (data) => withOwnKey(data, remember, "#founder-file"));
  onUse("sign-founding", (data, { statement = "" }) => withOwnKey(data, async (key) => {
    await postJson(`/join/${data.secret}/signature`, JSON.stringify(await key.sign("founding", statement)));
    document.getElementById("sign-founding")?.replaceWith(notice("good", "You have signed. This page continues when everyone has."));
    reloadWithout('id="sign-founding"');
  }, ".current-key"));

  // The recovery key file

  /** @type {{key: VotingKey, proceed: () => void} | undefined} A new key that waits to be saved. */
  let pending;

  /** @param {DOMStringMap} data */
  const saveRecovery = async (data) =>
    (pending ? pending.key.download(data.name ?? "") : withOwnKey(data, async (key) => key.download(data.name ?? ""), "#none"));
  onUse("save-recovery", saveRecovery);
  onUse("gate-save", saveRecovery);

  function openGate() {
    show("recovery-gate", false);
    show("after-recovery", true);
  }
  if (localStorage.getItem(`saved ${fingerprint}`) && !document.getElementById("pending-key")) openGate();
  onUse("gate-file", (data) => votingKeys.use(chosenKey("#gate-file"), async (key) => {
    if (key.fingerprint !== (pending?.key ?? data).fingerprint) throw new Error("That is another key's file. Choose the one that you just saved.");
    localStorage.setItem(`saved ${key.fingerprint}`, "yes");
    openGate();
    pending?.proceed();
  }));

  // Changing keys, and hosting

  /**
   * Replaces the member's voting key by one from a new passkey or file (SIGN-6), and logs in with that.
   * @param {DOMStringMap} data
   * @param {object | null} machineKey
   */
  const rotate = (data, machineKey) => withOwnKey(data, async (old) => {
    await votingKeys.logIn(old);
    const isFile = inputIn(document, "#new-key-file")?.checked;
    const label = `${data.name} (${data.group}, from ${new Date().toLocaleString("sv-SE").slice(0, 16)})`;
    await votingKeys.use(isFile ? votingKeys.generate() : passkeys.create(label, "/passkeys"), async (key) => {
      if (isFile || "irreplaceable" in data) await untilSaved(key);
      const { ledger, now } = await postJson("/login/challenge", "{}");
      const claim = { node: data.node, voting_key: key.publicKey, ...(machineKey && { machine_key: machineKey }) };
      const keys = { ...claim, proof: await key.sign("key-claim", canonical({ ...claim, ledger })) };
      const statement = { keys, ledger, rotated_at: now };
      await postJson("/v1/statements", canonical({ rotate_key: { signature: await old.sign("rotation", canonical(statement)), statement } }));
      await votingKeys.logIn(key);
    });
    localStorage.removeItem("old passkey");
    sessionStorage.setItem("recorded", "your new key. Delete the earlier passkey or key file, and save a new recovery key file under Members.");
  }, "#key-change .current-key");

  /** @param {VotingKey} key */
  async function untilSaved(key) {
    const part = document.getElementById("key-change");
    part?.querySelector(":scope > p > button")?.toggleAttribute("hidden", true);
    part?.removeAttribute("aria-busy");
    show("pending-key", true);
    await new Promise((resolve) => { pending = { key, proceed: () => resolve(null) }; });
  }

  onUse("new-passkey", async (data) => {
    await rotate(data, null);
    location.reload();
  });
  onUse("take-over", async (data) => {
    const { machine_key: machineKey } = await postJson("/hosting/key", "{}");
    if (machineKey) await rotate(data, machineKey);
    await postJson("/hosting/stand", "{}");
    location.reload();
  });
  onUse("support-host", async (data, { statement = "", held }) => {
    /** @param {string | null} signature */
    const send = (signature) => postJson("/hosting/sign", canonical({ signature, statement: JSON.parse(statement) }));
    if (held === undefined) await withOwnKey(data, async (key) => send(await key.sign("host", statement)), ".account:not(#key-change) .current-key");
    else await send(null);
    location.reload();
  });
  show("old-passkey", Boolean(localStorage.getItem("old passkey")));

  // Logging in

  /**
   * @param {Promise<VotingKey>} opening
   * @param {DOMStringMap} data
   */
  async function logIn(opening, { to = "/" }) {
    const { member, is_secretary: isSecretary } = await votingKeys.use(opening, votingKeys.logIn);
    if (!member && !isSecretary && !to.startsWith("/join/")) throw new Error("The group has not accepted this key yet. Your invitation link shows what to do next.");
    // Reloading keeps a draft in the fragment. It would post an interrupted form again, which forms.js restores instead.
    if (location.pathname.endsWith("/login") || sessionStorage.getItem("interrupted")) location.assign(home + to + location.hash);
    else location.reload();
  }

  onUse("login-passkey", (data) => logIn(passkeys.open(), data));
  onUse("login-file", (data) => logIn(chosenKey("#login-file"), data));

  // Fragments reach no server log, which is why the demo's link carries its token in one.
  const token = inputIn(document, "form.login #token");
  if (token?.form && location.hash.startsWith("#token=")) {
    token.value = location.hash.slice("#token=".length);
    history.replaceState(null, "", location.pathname);
    token.form.submit();
  } else if (token?.form) {
    token.form.action += location.hash;
  }

  async function updateFounders() {
    // After a failure, the next poll tries again.
    const page = await fetchPage(location.href).catch(() => null);
    const founders = page?.querySelector(".mine ul");
    if (founders) document.querySelector(".mine ul")?.replaceWith(founders);
  }

  /** @param {string} marker Text that the page has until something has happened. */
  function reloadWithout(marker) {
    const timer = setInterval(async () => {
      const response = document.hidden ? null : await fetch(location.href).catch(() => null);
      // An expired login has nothing new to show, unless the link has led on to the founded group.
      if (response?.status === 401 && !response.redirected) clearInterval(timer);
      const isCancelled = response?.status === 404 && (await response.clone().text()).includes('"invitation.unknown"');
      const text = response && (response.ok || response.redirected || isCancelled) ? await response.text() : marker;
      if (text.includes(marker) || document.querySelector("[aria-busy]")) return;
      // The last signature restarts the server, so a founder who has signed could reload into a proxy's error page.
      if (text.includes("data-founding") && text.includes('class="fingerprint"') && !text.includes('id="sign-founding"')) return updateFounders();
      clearInterval(timer);
      location.reload();
    }, 3000);
  }

  // People wait for the other founders, for their admission, and for something to vote on.
  const waiting = document.querySelector("[data-waiting]")?.getAttribute("data-waiting");
  if (waiting) reloadWithout(`data-waiting="${waiting}"`);
})();
