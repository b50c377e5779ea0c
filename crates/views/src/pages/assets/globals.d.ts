// The scripts are concatenated into one. These names come from the files that have no annotations.

/** The server's base URL (page.js). */
declare const home: string;

/** vendor/noble.js */
declare const noble: {
  mlDsa: Record<string, {
    keygen(seed: Uint8Array): { publicKey: Uint8Array; secretKey: Uint8Array };
    sign(message: Uint8Array, secretKey: Uint8Array): Uint8Array;
  }>;
  sha256: {
    (bytes: Uint8Array): Uint8Array;
    create(): { update(bytes: Uint8Array): void; digest(): Uint8Array };
  };
  sha3_256(bytes: Uint8Array): Uint8Array;
};
