// Voting keys in the browser, from a passkey or a key file. They are never stored or sent.
/* global noble, utf8, toHex, toBase64, fromBase64 */
/* exported votingKeys */

/**
 * @typedef {object} VotingKey
 * @property {{algorithm: string, public_key: string}} publicKey
 * @property {string} fingerprint
 * @property {string} node The member id that this key has as a first key.
 * @property {(domain: string, text: string) => Promise<string>} sign
 * @property {(name: string) => void} download Saves the recovery key file.
 * @property {() => void} wipe
 */

const votingKeys = (() => {
  const DEFAULT = "ML-DSA-65";
  const ALGORITHMS = ["ML-DSA-44", DEFAULT, "ML-DSA-87"];
  const random = () => crypto.getRandomValues(new Uint8Array(32));

  /**
   * What precedes the seed in PKCS#8 (RFC 9881, section 6).
   * @param {string} algorithm
   */
  const prefix = (algorithm) => [
    0x30, 0x34, 2, 1, 0, 0x30, 0x0b, 6, 9, 0x60, 0x86, 0x48, 1, 0x65, 3, 4, 3,
    17 + ALGORITHMS.indexOf(algorithm), 4, 0x22, 0x80, 0x20,
  ];

  /**
   * Takes over the seed, and wipes the caller's copy.
   * @param {Uint8Array} seed
   * @param {string} algorithm
   * @returns {Promise<VotingKey>}
   */
  async function fromSeed(seed, algorithm) {
    const der = Uint8Array.of(...prefix(algorithm), ...seed);
    const { publicKey, secretKey } = noble.mlDsa[algorithm].keygen(seed);
    seed.fill(0);
    // JavaScript can't promise constant time, so the browser signs where it can.
    const native = await crypto.subtle?.importKey("pkcs8", der, algorithm, false, ["sign"]).catch(() => null);
    return {
      publicKey: { algorithm, public_key: toBase64(publicKey) },
      fingerprint: toHex(noble.sha256(publicKey)),
      node: `did:pqaid:${toHex(noble.sha3_256(publicKey))}`,
      async sign(domain, text) {
        const message = utf8(`althing/${domain}/v1\n${text}`);
        if (!native) return toBase64(noble.mlDsa[algorithm].sign(message, secretKey));
        return toBase64(new Uint8Array(await crypto.subtle.sign(algorithm, native, message)));
      },
      download(name) {
        const lines = toBase64(der).replace(/.{64}/, "$&\n");
        const pem = `-----BEGIN PRIVATE KEY-----\n${lines}\n-----END PRIVATE KEY-----\n`;
        const href = URL.createObjectURL(new Blob([pem], { type: "application/octet-stream" }));
        Object.assign(document.createElement("a"), { href, download: `${name}.pem` }).click();
      },
      wipe() {
        der.fill(0);
        secretKey.fill(0);
      },
    };
  }

  function requireSecurePage() {
    if (!isSecureContext) throw new Error("Keys can't be used over plain http. Open this page over https.");
  }

  /** @param {File} file */
  async function fromFile(file) {
    requireSecurePage();
    const pem = /-----BEGIN (ENCRYPTED )?PRIVATE KEY-----([A-Za-z0-9+/=\s]+)-----END/.exec(await file.slice(0, 65536).text());
    if (pem?.[1]) throw new Error("This key has a passphrase, which the browser can't open. Sign on the command line.");
    const der = fromBase64(pem?.[2] ?? "");
    const algorithm = ALGORITHMS.find((name) => String(prefix(name)) === String(der.subarray(0, -32)));
    if (!algorithm) throw new Error("This is not an Althing key file. The name of yours ends in .pem.");
    return fromSeed(der.subarray(-32), algorithm);
  }

  /**
   * Changing this salt would change the key of every passkey member.
   * @param {string} ledger
   */
  const prfInput = (ledger) => ({ prf: { eval: { first: utf8(`althing/passkey/v1\n${ledger}`) } } });
  const NO_PRF = "This browser or passkey can't derive a voting key. Use a key file instead.";

  /** @param {() => Promise<Credential | null>} request */
  async function prompt(request) {
    requireSecurePage();
    if (/^[\d.]+$|^\[/.test(location.hostname)) {
      throw new Error("Passkeys don't work at an IP address. Open this page by the server's name (on this computer: localhost), or use a key file.");
    }
    if (!globalThis.PublicKeyCredential) throw new Error(NO_PRF);
    const credential = /** @type {PublicKeyCredential} */ (await request().catch((error) => {
      throw error.name === "NotAllowedError" ? new Error("No passkey was confirmed. Try again, or use a key file.") : error;
    }));
    const prf = credential.getClientExtensionResults().prf;
    const output = /** @type {ArrayBuffer | undefined} */ (prf?.results?.first);
    return { id: credential.rawId, enabled: prf?.enabled, seed: output && new Uint8Array(output) };
  }

  /**
   * The server checks the ML-DSA signature, not the WebAuthn assertion, so any challenge will do.
   * @param {string} ledger
   * @param {ArrayBuffer} [id]
   */
  async function fromPasskey(ledger, id) {
    const { seed } = await prompt(() => navigator.credentials.get({
      publicKey: {
        challenge: random(),
        userVerification: "required",
        allowCredentials: id ? [{ type: "public-key", id }] : [],
        extensions: prfInput(ledger),
      },
    }));
    if (!seed) throw new Error(NO_PRF);
    return fromSeed(seed, DEFAULT);
  }

  /**
   * @param {string} ledger
   * @param {string} name What the passkey manager shows.
   */
  async function newPasskey(ledger, name) {
    const { id, enabled, seed } = await prompt(() => navigator.credentials.create({
      publicKey: {
        challenge: random(),
        rp: { name: "Althing" },
        // A fixed id would overwrite an earlier passkey, and destroy its voting key.
        user: { id: random(), name, displayName: name },
        pubKeyCredParams: [-8, -7, -257].map((alg) => ({ type: "public-key", alg })),
        authenticatorSelection: { residentKey: "required", userVerification: "required" },
        extensions: prfInput(ledger),
      },
    }));
    if (seed) return fromSeed(seed, DEFAULT);
    if (!enabled) throw new Error(NO_PRF);
    // Many security keys evaluate the PRF only when they are used, not when they are set up.
    return fromPasskey(ledger, id);
  }

  function generate() {
    requireSecurePage();
    return fromSeed(random(), DEFAULT);
  }

  /**
   * Runs a task with a key, and wipes the key afterwards.
   * @template T
   * @param {Promise<VotingKey>} opening
   * @param {(key: VotingKey) => Promise<T>} task
   */
  async function use(opening, task) {
    const key = await opening;
    return task(key).finally(key.wipe);
  }

  return { fromFile, fromPasskey, newPasskey, generate, use };
})();
