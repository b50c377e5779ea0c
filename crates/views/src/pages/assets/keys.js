// Voting keys in the browser, from a seed or a key file. They are never stored or sent.
/* global noble, utf8, toHex, toBase64, fromBase64, canonical, postJson */
/* exported votingKeys */

/**
 * @typedef {object} VotingKey
 * @property {{algorithm: string, public_key: string}} publicKey
 * @property {string} fingerprint
 * @property {string} node The member id that this key has as a first key.
 * @property {(domain: string, text: string) => Promise<string>} sign
 * @property {(name: string) => void} download Saves the recovery key file.
 * @property {() => void} wipe
 * @property {boolean} [isPasskey]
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

  /**
   * @param {VotingKey} key
   * @returns {Promise<{member: string | null, is_secretary: boolean}>}
   */
  async function logIn(key) {
    const { challenge } = await postJson("/login/challenge", "{}");
    const login = await postJson("/login/key", canonical({ challenge, key: key.publicKey, signature: await key.sign("browser-login", challenge) }));
    localStorage.setItem("logged in with", key.isPasskey ? "passkey" : "file");
    return login;
  }

  /** @param {Uint8Array} seed */
  const fromPasskey = async (seed) => ({ ...await fromSeed(seed, DEFAULT), isPasskey: true });

  return { fromFile, fromPasskey, generate, use, logIn, requireSecurePage };
})();
