// Voting keys from passkeys: the passkey's PRF output, mixed with a secret that only this origin gets.
/* global noble, votingKeys, utf8, toBase64, fromBase64, postJson, codeOf */
/* exported passkeys */

const passkeys = (() => {
  const NO_PRF = "This browser or passkey can't derive a voting key. Use a key file instead.";
  // Starts the user handle of passkeys that have a secret. Earlier ones have only random bytes, and no secret.
  const MARK = utf8("althing/2");
  const random = () => crypto.getRandomValues(new Uint8Array(32));
  /** @param {ArrayBuffer | null} buffer */
  const encoded = (buffer) => toBase64(new Uint8Array(buffer ?? []));

  /**
   * Changing this input would change the key of every passkey member.
   * @param {string} salt
   */
  const prfInput = (salt) => ({ prf: { eval: { first: utf8(`althing/passkey/v1\n${salt}`) } } });

  /** @param {(server: {salt: string, challenge: string}) => Promise<Credential | null>} request */
  async function prompt(request) {
    votingKeys.requireSecurePage();
    if (/^[\d.]+$|^\[/.test(location.hostname)) {
      throw new Error("Passkeys don't work at an IP address. Open this page by the server's name (on this computer: localhost), or use a key file.");
    }
    if (!globalThis.PublicKeyCredential) throw new Error(NO_PRF);
    const credential = /** @type {PublicKeyCredential} */ (await request(await postJson("/login/challenge", "{}")).catch((error) => {
      throw error.name === "NotAllowedError" ? new Error("No passkey was confirmed. Try again, or use a key file.") : error;
    }));
    const prf = credential.getClientExtensionResults().prf;
    const output = /** @type {ArrayBuffer | undefined} */ (prf?.results?.first);
    return { credential, enabled: prf?.enabled, output: output && new Uint8Array(output) };
  }

  /** @param {ArrayBuffer} [id] */
  async function assert(id) {
    const { credential, output } = await prompt(({ salt, challenge }) => navigator.credentials.get({
      publicKey: {
        challenge: utf8(challenge),
        userVerification: "required",
        allowCredentials: id ? [{ type: "public-key", id }] : [],
        extensions: prfInput(salt),
      },
    }));
    if (!output) throw new Error(NO_PRF);
    return { id: encoded(credential.rawId), response: /** @type {AuthenticatorAssertionResponse} */ (credential.response), output };
  }

  /** @param {Awaited<ReturnType<typeof assert>>} assertion */
  async function derive({ id, response, output }) {
    const body = {
      id,
      client_data: encoded(response.clientDataJSON),
      authenticator_data: encoded(response.authenticatorData),
      signature: encoded(response.signature),
    };
    // Local storage is bound to the origin too. The copy there outlasts a server that has lost its own.
    const slot = `passkey secret ${id}`;
    const secret = await postJson("/login/passkey", JSON.stringify(body)).then((answer) => answer.secret, (error) => {
      const kept = localStorage.getItem(slot);
      if (!kept || codeOf(error) !== "passkey.unknown") throw error;
      return kept;
    });
    localStorage.setItem(slot, secret);
    const input = Uint8Array.of(...utf8("althing/passkey/v2\n"), ...output, ...fromBase64(secret));
    const seed = noble.sha256(input);
    for (const bytes of [input, output]) bytes.fill(0);
    localStorage.removeItem("old passkey");
    return votingKeys.fromPasskey(seed);
  }

  async function open() {
    const assertion = await assert();
    const handle = new Uint8Array(assertion.response.userHandle ?? []);
    if (MARK.every((byte, index) => handle[index] === byte)) return derive(assertion);
    localStorage.setItem("old passkey", "used");
    return votingKeys.fromPasskey(assertion.output);
  }

  /**
   * @param {string} name What the passkey manager shows.
   * @param {string} path Where the server registers it.
   */
  async function create(name, path) {
    const { credential, enabled, output } = await prompt(({ salt }) => navigator.credentials.create({
      publicKey: {
        challenge: random(),
        rp: { name: "Althing" },
        // A fixed id would overwrite an earlier passkey, and destroy its voting key.
        user: { id: Uint8Array.of(...MARK, ...random()), name, displayName: name },
        pubKeyCredParams: [-7, -8, -257].map((alg) => ({ type: "public-key", alg })),
        authenticatorSelection: { residentKey: "required", userVerification: "required" },
        extensions: prfInput(salt),
      },
    }));
    if (!output && !enabled) throw new Error(NO_PRF);
    // Some devices give another output, or none, when they create a passkey. Two in a row must agree.
    let [earlier, assertion] = [output, await assert(credential.rawId)];
    if (String(earlier) !== String(assertion.output)) [earlier, assertion] = [assertion.output, await assert(credential.rawId)];
    const isStable = String(earlier) === String(assertion.output);
    for (const bytes of [output, earlier]) bytes?.fill(0);
    if (!isStable) throw new Error("This passkey gives a different key each time, so you could not vote with it. Use another device, or a key file.");
    const response = /** @type {AuthenticatorAttestationResponse} */ (credential.response);
    const algorithm = response.getPublicKeyAlgorithm();
    await postJson(path, JSON.stringify({ id: assertion.id, public_key: encoded(response.getPublicKey()), algorithm, origin: location.origin }));
    return derive(assertion);
  }

  return { open, create };
})();
