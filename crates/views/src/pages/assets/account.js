// Accepting an invitation, logging in, and saving the recovery key file.
/* global home, votingKeys, canonical, postJson, whileBusy, inputIn */

(() => {
  /**
   * @param {string} id A button or file input inside an `.account` part.
   * @param {(data: DOMStringMap) => Promise<unknown>} task Gets that part's data attributes.
   */
  function onUse(id, task) {
    const control = document.getElementById(id);
    const part = control?.closest(".account");
    if (!control || !(part instanceof HTMLElement)) return;
    control.addEventListener(control.matches("input") ? "change" : "click", () => whileBusy(part, () => task(part.dataset)));
  }

  /** @type {(key: VotingKey, challenge: string) => Promise<{member: string | null}>} */
  const answer = async (key, challenge) =>
    postJson("/login/key", canonical({ challenge, key: key.publicKey, signature: await key.sign("browser-login", challenge) }));

  /**
   * @param {VotingKey} key
   * @param {DOMStringMap} invitation
   */
  async function join(key, { ledger, secret, node = key.node }) {
    const proof = await key.sign("key-claim", canonical({ ledger, node, voting_key: key.publicKey }));
    await postJson(`/join/${secret}`, canonical({ node, proof, voting_key: key.publicKey }));
    await answer(key, (await postJson("/login/challenge", "{}")).challenge);
    location.reload();
  }

  onUse("join-passkey", (data) =>
    votingKeys.use(votingKeys.newPasskey(data.ledger ?? "", `${data.name} (${data.group})`), (key) => join(key, data)));
  onUse("join-download", ({ name = "" }) => votingKeys.use(votingKeys.generate(), async (key) => key.download(name)));

  /** @param {string} id */
  async function chosenKey(id) {
    const input = inputIn(document, `#${id}`);
    const file = input?.files?.[0];
    if (!input || !file) throw new Error("Choose your key file.");
    // Lets the same file be chosen again after a failure.
    return votingKeys.fromFile(file).finally(() => { input.value = ""; });
  }

  // Joining with the saved file proves that the download worked.
  onUse("join-file", (data) => votingKeys.use(chosenKey("join-file"), (key) => join(key, data)));

  onUse("save-recovery", ({ ledger = "", name = "", fingerprint }) =>
    votingKeys.use(votingKeys.fromPasskey(ledger), async (key) => {
      if (key.fingerprint !== fingerprint) throw new Error(`That passkey is not the one that ${name} votes with.`);
      key.download(name);
    }));

  /**
   * @param {(ledger: string) => Promise<VotingKey>} open
   * @param {DOMStringMap} data
   */
  async function logIn(open, { to = "/" }) {
    const { ledger, challenge } = await postJson("/login/challenge", "{}");
    const { member } = await votingKeys.use(open(ledger), (key) => answer(key, challenge));
    if (!member && !to.startsWith("/join/")) throw new Error("The group has not accepted this key yet. Your invitation link shows what to do next.");
    // Reloading keeps a draft in the fragment, or the form that was just posted.
    if (location.pathname.endsWith("/login")) location.assign(home + to + location.hash);
    else location.reload();
  }

  onUse("login-passkey", (data) => logIn(votingKeys.fromPasskey, data));
  onUse("login-file", (data) => logIn(() => chosenKey("login-file"), data));

  // Fragments reach no server log, which is why the demo's link carries its token in one.
  const token = inputIn(document, "form.login #token");
  if (token?.form && location.hash.startsWith("#token=")) {
    token.value = location.hash.slice("#token=".length);
    history.replaceState(null, "", location.pathname);
    token.form.submit();
  } else if (token?.form) {
    token.form.action += location.hash;
  }

  // An invitee waits for the admission, and then for something to vote on.
  const waiting = document.querySelector("#awaiting-admission, #nothing-waiting");
  if (waiting) {
    const timer = setInterval(async () => {
      const response = document.hidden ? null : await fetch(location.href).catch(() => null);
      if (response?.status === 401) clearInterval(timer);
      if (!response?.ok || (await response.text()).includes(`id="${waiting.id}"`) || document.querySelector("[aria-busy]")) return;
      clearInterval(timer);
      location.reload();
    }, 3000);
  }
})();
