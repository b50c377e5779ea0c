// Signs proposals and votes: docs/specification, SIGN-1, SIGN-2 and SIGN-5.
/* global home, noble, votingKeys, passkeys, utf8, toHex, canonical, notice, postJson, whileBusy, inputIn, codeOf, timestamp, refuseUnseenObjections */

(() => {
  const form = document.getElementById("signing");
  const panel = form?.closest(".signing");
  if (!(form instanceof HTMLFormElement) || !panel) return;

  /** @type {{ledger: string, now: number, members: Record<string, string>, proposals: object[], proposals_from: string | null, block: string | null}} */
  const { ledger, now, members, proposals, proposals_from: source, block } = JSON.parse(form.dataset.signing ?? "");
  // Keeps each request well below the 1 MiB that the server and nginx accept.
  const PER_REQUEST = 20;
  const loaded = Date.now();

  // The server's clock in microseconds. A statement from a device whose clock is ahead would be refused.
  const clock = () => now + Math.max(0, Date.now() - loaded) * 1000;

  /**
   * Two different ballots with one time are evidence against the voter, so each is later than all that the
   * ledger or this browser knows, and its time is stored before signing.
   * @param {string} slot
   * @param {number} recorded
   */
  function castAt(slot, recorded) {
    const at = Math.max(clock(), recorded + 1, Number(localStorage.getItem(slot)) + 1);
    localStorage.setItem(slot, String(at));
    return timestamp(at);
  }

  /** @typedef {{proposal: string, voters: Record<string, number>, decision: string, rationale: string}} Ballot */

  /** @returns {Ballot[]} */
  const chosenBallots = () => [...form.querySelectorAll("[data-ballot]")].flatMap((part) => {
    const decision = inputIn(part, "[name^=decision]:is(:checked, [type=hidden])")?.value;
    const rationale = inputIn(part, "[name^=rationale]")?.value ?? "";
    return decision ? [{ ...JSON.parse(part.getAttribute("data-ballot") ?? ""), decision, rationale }] : [];
  });

  /**
   * On the Stop page, the approval of a freeze that is open by now, so that approvals don't split.
   * @param {VotingKey} key
   * @returns {Promise<{ballot: Ballot, isCovered: boolean} | undefined>}
   */
  async function openFreeze(key) {
    const [subject, member] = [form?.querySelector("[data-stop]")?.getAttribute("data-stop"), members[key.fingerprint]];
    if (!subject || !member) return undefined;
    const open = await postJson(`/stop/vote?${new URLSearchParams({ subject, member })}`, "{}");
    const rationale = inputIn(document, "[name=rationale]")?.value;
    return open.ballot ? { ballot: { ...JSON.parse(open.ballot), decision: "approve", rationale }, isCovered: open.is_covered } : undefined;
  }

  // Fixed at the first attempt, so that a retry sends the same proposals and opens none twice.
  let createdAt = "";

  /**
   * @param {VotingKey} key
   * @param {object[]} drafts
   * @param {Ballot[]} ballots
   */
  const signAll = async (key, drafts, ballots) => {
    const member = members[key.fingerprint];
    if (!member) throw new Error("This key belongs to no current member. Its admission may still be open, or the group has replaced it. If you have several passkeys, choose the newest.");
    /** @type {(domain: string, statement: object) => Promise<object>} */
    const signed = async (domain, statement) => ({ signature: await key.sign(domain, canonical(statement)), statement });
    /** @type {(proposal: string, decision: string, rationale: string, last: number) => Promise<object>} */
    const vote = async (proposal, decision, rationale, last) => ({
      vote: await signed("ballot", { cast_at: castAt(`${proposal} ${member}`, last), decision, ledger, proposal, rationale, voter: member }),
    });

    const commands = [];
    const fields = new FormData(form);
    createdAt ||= timestamp(clock());
    for (const draft of drafts) {
      const proposal = { ...draft, created_at: createdAt, proposer: member };
      commands.push({ propose: await signed("proposal", proposal) });
      const hash = toHex(noble.sha256(utf8(canonical(proposal))));
      if (fields.has("approve")) commands.push(await vote(hash, "approve", String(fields.get("rationale") ?? ""), 0));
    }
    for (const { proposal, voters, decision, rationale } of ballots) {
      if (!(member in voters)) throw new Error("This vote opened before you joined, so you can't take part in it. Your key is fine.");
      commands.push(await vote(proposal, decision, rationale, voters[member]));
    }
    const bodies = [];
    while (commands.length) bodies.push(canonical(commands.splice(0, PER_REQUEST)));
    return bodies;
  };

  /**
   * Returns the server's answers, with `undefined` for what it keeps until the host is back.
   * @param {string[]} bodies
   */
  async function submit(bodies) {
    const answers = [];
    for (const body of bodies) {
      answers.push(await postJson("/v1/statements", body).catch((error) => {
        if (codeOf(error) !== "host.kept") throw error;
      }));
    }
    return answers;
  }

  /** @param {Awaited<ReturnType<typeof submit>>} answers */
  function showResult(answers) {
    if (answers.includes(undefined)) {
      sessionStorage.setItem("kept", "The host can't add it now, so this server keeps what you signed and sends it on.");
      // The Stop page and Today say how far a stop has come.
      return location.pathname.endsWith("/stop") ? location.reload() : location.assign(`${home}/`);
    }
    const ids = [...new Set(answers.flatMap((answer) => answer.proposals).map((proposal) => proposal.proposal_id))];
    const operation = answers[0].recorded[0]?.operation;
    const what = { vote_cast: "your vote.", proposal_created: "your proposal." }[String(operation)] ?? "what you signed.";
    const text = operation ? what : "what you signed was there already.";
    sessionStorage.setItem("recorded", ids.length > 1 ? `your signature on ${ids.length} proposals.` : text);
    location.assign(home + (ids.length === 1 ? `/proposals/${ids[0]}` : "/proposals"));
  }

  /** @param {string} subject */
  const blockHere = async (subject) => {
    await postJson("/stop/block", new URLSearchParams({ subject, reason: inputIn(form, "[name=rationale]")?.value ?? "" }));
    document.getElementById("signing-result")?.append(notice("plain", "It is now blocked on this server."));
  };

  form.addEventListener("submit", (event) => {
    event.preventDefault();
    whileBusy(panel, async () => {
      if (!source && !proposals.length && !chosenBallots().length) throw new Error("Choose a vote for at least one proposal.");
      // Neither the block nor the freeze waits for the other, or fails with it.
      const blocking = block && blockHere(block).catch((error) => {
        sessionStorage.setItem("failed", `It was not blocked on this server. ${error.message}`);
      });
      const file = inputIn(form, "#signing-key")?.files?.[0];
      await votingKeys.use(file ? votingKeys.fromFile(file) : passkeys.open(), async (key) => {
        /** @type {<T>(request: () => Promise<T>) => Promise<T>} */
        const loggedIn = (request) => request().catch(async (error) => {
          // The login may have expired while the member was writing. The key that signed also logs in.
          if (!codeOf(error).startsWith("access.")) throw error;
          await votingKeys.logIn(key);
          return request();
        });
        await loggedIn(() => refuseUnseenObjections(panel));
        if (source && !proposals.length) proposals.push(...(await loggedIn(() => postJson(source, "{}"))).proposals);
        const open = await loggedIn(() => openFreeze(key));
        const bodies = await (open ? signAll(key, [], [open.ballot]) : signAll(key, proposals, chosenBallots()));
        await blocking;
        const answers = await loggedIn(() => submit(bodies));
        // A colleague may have proposed the same freeze in the same moment.
        const twin = await openFreeze(key).catch(() => undefined);
        showResult(twin?.isCovered ? await submit(await signAll(key, [], [twin.ballot])) : answers);
      });
    });
  });

  document.getElementById("signed")?.addEventListener("submit", (event) => {
    event.preventDefault();
    whileBusy(panel, async () => showResult(await submit([await inputIn(document, "#signed-file")?.files?.[0].text() ?? ""])));
  });
})();
