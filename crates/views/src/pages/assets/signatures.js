"use strict";
// Who signed what, by the keys that members have at each point of the history: docs/internals/specification, 2 and 3.
const signerBook = () => {
  const members = new Map();
  const imported = new Map();
  const encoder = new TextEncoder();
  const bytes = (base64) => Uint8Array.from(atob(base64), (c) => c.charCodeAt(0));

  const sha3 = (message) => Array.from(noble.sha3_256(message), (byte) => byte.toString(16).padStart(2, "0")).join("");

  const take = ({ node, voting_key, machine_key }) => members.set(node, { voting: voting_key, machine: machine_key || voting_key });

  // The tag of a statement, the member that signs it, and with which key.
  const SIGNED = {
    proposal_created: ["proposal", ({ proposer }) => members.get(proposer)?.voting],
    vote_cast: ["ballot", ({ voter }) => members.get(voter)?.voting],
    proposal_withdrawn: ["withdrawal", ({ proposer }) => members.get(proposer)?.voting],
    key_rotated: ["rotation", ({ keys }) => members.get(keys.node)?.voting],
    records_anchored: ["records", ({ node }) => members.get(node)?.machine],
  };

  // The signatures under the statement of an event, each with its key.
  const signatures = (operation, data) => {
    const [, given, statement] = /^\{"signatures?":(.*?),"statement":(.*)\}$/s.exec(data) || [];
    if (!statement) return [];
    const [signed, said] = [JSON.parse(given), JSON.parse(statement)];
    const under = (tag, key, signature) => ({ key, signature, message: `althing/${tag}/v1\n${statement}` });
    if (operation === "ledger_created") return said.founders.map((founder, index) => under("founding", founder.voting_key, signed[index]));
    if (operation === "host_changed") return Object.entries(signed).map(([node, signature]) => under("host", members.get(node)?.machine, signature));
    const [tag, keyOf] = SIGNED[operation] || [];
    return tag ? [under(tag, keyOf(said), signed)] : [];
  };

  // Takes the keys that an event gives to members.
  const learn = (operation, event) => {
    if (operation === "ledger_created") {
      for (const founder of event.statement.founders) take({ ...founder, node: `did:pqaid:${sha3(bytes(founder.voting_key.public_key))}` });
    }
    if (operation === "node_added") take(event.member.keys);
    if (operation === "key_replaced") take(event.keys);
    if (operation === "key_rotated") take(event.statement.keys);
  };

  const publicKey = async ({ algorithm, public_key }) => {
    if (!imported.has(public_key)) {
      imported.set(public_key, crypto.subtle.importKey("raw-public", bytes(public_key), { name: algorithm }, false, ["verify"]));
    }
    return imported.get(public_key);
  };

  return {
    // What an entry is signed with; in the order of the ledger.
    read: (operation, data) => {
      const found = signatures(operation, data);
      learn(operation, JSON.parse(data));
      return found;
    },
    // Whether a signature is that of its key.
    holds: async ({ key, signature, message }) => {
      if (!key) return false;
      // Browsers without ML-DSA fail in different ways: some don't know the algorithm, others the key format.
      const native = await publicKey(key).catch(() => null);
      try {
        if (native) return await crypto.subtle.verify({ name: key.algorithm }, native, bytes(signature), encoder.encode(message));
        return noble.mlDsa[key.algorithm].verify(bytes(signature), encoder.encode(message), bytes(key.public_key));
      } catch {
        return false;
      }
    },
  };
};

