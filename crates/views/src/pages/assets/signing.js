// Signs proposals and votes: docs/internals/specification, SIGN-1, SIGN-2 and SIGN-5.
/* global home, noble, votingKeys, passkeys, utf8, toHex, canonical, notice, postJson, whileBusy, inputIn, codeOf, timestamp, refuseUnseenObjections */

(() => {
  const form = document.getElementById("signing");
  const panel = form?.closest(".signing");
  if (!(form instanceof HTMLFormElement) || !panel) return;

  /** @typedef {{member: string, names: Record<string, string>}} Reader */
  /** @type {{ledger: string, now: number, members: Record<string, string>, reader: Reader | null, proposals: object[], proposals_from: string | null, block: string | null}} */
  const { ledger, now, members, reader, proposals, proposals_from: source, block } = JSON.parse(form.dataset.signing ?? "");
  // Keeps each request well below the 1 MiB that the server and nginx accept.
  const PER_REQUEST = 20;
  // The most ballots that the server plans in one request.
  const PER_ROUND = 40;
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

  /** @typedef {{content?: {parameters: object}, approval?: string | null, hash: string, after: number, decision: string, rationale: string}} Draft */
  /** @typedef {{proposals?: string[], kept?: string[], drafts?: Draft[], extras?: Draft[], also_signs?: string[], detail?: string, hint?: string | null}} Plan */

  const chosenBallots = () => [...form.querySelectorAll("[data-ballot]")].flatMap((part) => {
    const decision = inputIn(part, "[name^=decision]:checked")?.value;
    const rationale = inputIn(part, "[name^=rationale]")?.value ?? "";
    const proposal = part.getAttribute("data-ballot");
    const isForOwner = Boolean(inputIn(part, "[name^=to_owner]:checked"));
    return decision ? [{ vote: { proposal, decision, rationale, to_owner: isForOwner } }] : [];
  });

  /** A reason is sent only with a vote, so one without a choice would be lost unnoticed. */
  const requireVotesForReasons = () => {
    for (const part of form.querySelectorAll("[data-ballot]")) {
      if (inputIn(part, ":checked[name^=decision]") || !inputIn(part, "[name^=rationale]")?.value.trim()) continue;
      const heading = part.closest("[data-heading]")?.getAttribute("data-heading");
      throw new Error(`Nothing was signed. What you wrote under “${heading}” is sent only with a vote. Choose one there, or choose Later.`);
    }
  };

  const stoppedSubject = form.querySelector("[data-stop]")?.getAttribute("data-stop");
  const isFreezeOnly = Boolean(form.querySelector("[data-freeze-only]"));
  const isExtension = Boolean(form.querySelector("[name=extend]"));
  const freezeChoice = isExtension ? "extension" : "freeze";
  const withdrawn = form.querySelector("[data-withdraw]")?.getAttribute("data-withdraw");

  /**
   * The server says what to sign, so that a passkey has the same safeguards as every other key.
   * @param {string} member
   * @param {unknown[]} intents
   * @returns {Promise<Plan[]>}
   */
  const plansFor = async (member, intents) => (await postJson("/plan", JSON.stringify({ member, intents }))).plans;

  // A retry has to sign the same proposals, although the guards may refuse them once they are open.
  /** @type {Map<string, Plan[]>} */
  const proposalPlans = new Map();

  /**
   * @param {string} member
   * @param {unknown[]} ballots Those of the chosen ballots that this round signs.
   */
  const plansOfForm = async (member, ballots) => {
    const fields = new FormData(form);
    const rationale = String(fields.get("rationale") ?? "");
    if (stoppedSubject) return plansFor(member, [{ stop: { subject: stoppedSubject, choice: isFreezeOnly ? freezeChoice : "lasting", rationale } }]);
    if (withdrawn) return plansFor(member, [{ withdraw: { proposal: withdrawn } }]);
    if (!proposals.length) return plansFor(member, ballots);

    const approval = fields.has("approve") ? rationale : null;
    const intents = proposals.map((draft) => ({ propose: { draft: { ...draft, ledger: undefined }, approval } }));
    const slot = JSON.stringify([member, approval]);
    const known = proposalPlans.get(slot);
    if (known) return known;

    const plans = [];
    while (intents.length) plans.push(...await plansFor(member, intents.splice(0, PER_REQUEST)));
    if (plans.every((plan) => plan.drafts)) proposalPlans.set(slot, plans);
    return plans;
  };

  // Fixed at the first attempt, so that a retry sends the same proposals and opens none twice.
  let createdAt = "";

  /**
   * @param {VotingKey} key
   * @param {Draft[]} drafts
   */
  const signAll = async (key, drafts) => {
    const member = members[key.fingerprint];
    /** @type {(domain: string, statement: object) => Promise<object>} */
    const signed = async (domain, statement) => ({ signature: await key.sign(domain, canonical(statement)), statement });
    /** @type {(proposal: string, decision: string, rationale: string, last: number) => Promise<object>} */
    const vote = async (proposal, decision, rationale, last) => ({
      vote: await signed("ballot", { cast_at: castAt(`${proposal} ${member}`, last), decision, ledger, proposal, rationale, voter: member }),
    });

    const commands = [];
    createdAt ||= timestamp(clock());
    for (const { content, approval, hash, after, decision, rationale } of drafts) {
      if (withdrawn) {
        commands.push({ withdraw: await signed("withdrawal", { ledger, proposal: withdrawn, proposer: member, withdrawn_at: createdAt }) });
        continue;
      }
      if (!content) {
        commands.push(await vote(hash, decision, rationale, after));
        continue;
      }
      // The canonical form leaves empty parameters out.
      const { parameters, ...terms } = content;
      const proposal = { ...(Object.keys(parameters).length ? content : terms), created_at: createdAt, ledger, proposer: member };
      commands.push({ propose: await signed("proposal", proposal) });
      if (typeof approval === "string") commands.push(await vote(toHex(noble.sha256(utf8(canonical(proposal)))), "approve", approval, 0));
    }

    const bodies = [];
    while (commands.length) bodies.push(canonical(commands.splice(0, PER_REQUEST)));
    return bodies;
  };

  /**
   * Signs what the plans add, once the member's own statements are in. A failure here undoes nothing.
   * @param {VotingKey} key
   * @param {Plan[]} plans
   */
  async function signExtras(key, plans) {
    const sentences = [];
    try {
      // A colleague may have proposed the same stop in the same moment.
      const twins = stoppedSubject ? await plansFor(members[key.fingerprint], ["identical_stops"]) : [];
      for (const plan of [...twins, ...plans]) {
        await submit(await signAll(key, plan.extras ?? []));
        sentences.push(...plan.also_signs ?? []);
      }
    } catch (error) {
      sessionStorage.setItem("failed", `Your vote counts, but what goes with it was not signed. Vote again to retry. ${error}`);
    }
    return sentences;
  }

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

  /**
   * The server knows whether a colleague's stop has passed in place of the member's own.
   * @param {string[]} ids The votes that the member has signed.
   */
  function showStop(ids) {
    const query = new URLSearchParams({ subject: stoppedSubject ?? "" });
    if (isFreezeOnly) query.set("freeze", "on");
    if (isExtension) query.set("extend", "on");
    // Only the Stop page shows both a freeze and its revocation.
    if (ids.length === 1) query.set("vote", ids[0]);
    location.assign(`${home}/stop/outcome?${query}`);
  }

  /**
   * @param {Awaited<ReturnType<typeof submit>>} answers
   * @param {string[]} extras
   * @param {"your" | "the uploaded"} whose A file may hold any member's signature.
   */
  function showResult(answers, extras, whose) {
    if (!answers.length) {
      sessionStorage.setItem("unchanged", "There was nothing left for you to sign.");
      return showStop([]);
    }
    if (answers.includes(undefined)) {
      sessionStorage.setItem("kept", "The host can't add it now, so this server keeps what you signed and sends it on.");
      // The Stop page and Today say how far a stop has come.
      return location.pathname.endsWith("/stop") ? location.reload() : location.assign(`${home}/`);
    }
    const ids = [...new Set(answers.flatMap((answer) => answer.proposals).map((proposal) => proposal.proposal_id))];
    const operation = answers[0].recorded[0]?.operation;
    const what = { vote_cast: "vote", proposal_created: "proposal", proposal_withdrawn: "withdrawal" }[String(operation)] ?? "signature";
    const text = operation ? `${whose} ${what}.` : "what you signed was there already.";
    sessionStorage.setItem("recorded", [ids.length > 1 ? `${whose} signature on ${ids.length} proposals.` : text, ...extras].join(" "));
    if (stoppedSubject) return showStop(ids);
    location.assign(home + (ids.length === 1 ? `/proposals/${ids[0]}` : "/proposals"));
  }

  /** @param {string} subject */
  const blockHere = async (subject) => {
    await postJson("/stop/block", new URLSearchParams({ subject, reason: inputIn(form, "[name=rationale]")?.value ?? "" }));
    document.getElementById("signing-result")?.append(notice("plain", "It is now blocked on this server."));
  };

  /** No key is stored, so a member who logged in with a file has to choose it again. */
  const openKey = async () => {
    const input = inputIn(panel, "#signing-key");
    if (input && !input.files?.length && localStorage.getItem("logged in with") === "file") {
      input.closest("details")?.setAttribute("open", "");
      await new Promise((resolve, reject) => {
        input.onchange = resolve;
        input.oncancel = () => reject(new Error("Nothing was signed. Choose your key file, or log in with your passkey to sign with that."));
        input.click();
      });
    }
    const file = input?.files?.[0];
    return file ? votingKeys.fromFile(file) : passkeys.open();
  };

  /**
   * The member that a key signs for. The page shows the reader's votes and warnings, so it refuses another member's key.
   * @param {VotingKey} key
   */
  const ownerOf = (key) => {
    const member = members[key.fingerprint];
    if (member && (!reader || member === reader.member)) return member;

    // The next attempt asks for a key again.
    const input = inputIn(panel, "#signing-key");
    if (input) input.value = "";
    if (!member || !reader) throw new Error("This key belongs to no current member. Its admission may still be open, or the group has replaced it. If you have several passkeys, choose the newest.");
    throw new Error(`Nothing was signed. This key belongs to ${reader.names[member]}, but you are logged in as ${reader.names[reader.member]}. Choose your own key, or log out first.`);
  };

  form.addEventListener("submit", (event) => {
    event.preventDefault();
    whileBusy(panel, async () => {
      requireVotesForReasons();
      if (!source && !stoppedSubject && !withdrawn && !proposals.length && !chosenBallots().length) throw new Error("Choose a vote for at least one proposal.");
      // Neither the block nor the stop waits for the other, or fails with it.
      const blocking = block && blockHere(block).catch((error) => {
        sessionStorage.setItem("failed", `It was not blocked on this server. ${error.message}`);
      });
      await votingKeys.use(openKey(), async (key) => {
        const member = ownerOf(key);
        /** @type {<T>(request: () => Promise<T>) => Promise<T>} */
        const loggedIn = (request) => request().catch(async (error) => {
          // The login may have expired while the member was writing. The key that signed also logs in.
          if (!codeOf(error).startsWith("access.")) throw error;
          await votingKeys.logIn(key);
          return request();
        });
        await loggedIn(() => refuseUnseenObjections(panel));
        if (source) {
          // The ticked rows of an import may have changed since the last attempt.
          const rows = new FormData(form).getAll("row").map((row) => `&row=${row}`).join("");
          proposals.splice(0, proposals.length, ...(await loggedIn(() => postJson(source + rows, "{}"))).proposals);
        }

        const ballots = chosenBallots();
        /** @type {Plan[]} */
        const plans = [];
        const answers = [];
        // Each round is submitted before the next is planned, so that the guards see the member's earlier ballots.
        do {
          const round = ballots.splice(0, PER_ROUND);
          const planned = await loggedIn(() => plansOfForm(member, round));
          plans.push(...planned);
          const bodies = await signAll(key, planned.flatMap((plan) => plan.drafts ?? []));
          await blocking;
          // What an earlier attempt has left for the host goes first, because a new ballot may be on that proposal.
          answers.push(...await loggedIn(() => submit([...planned.flatMap((plan) => plan.kept ?? []), ...bodies])));
        } while (ballots.length);

        const refusals = plans.filter((plan) => !plan.drafts).map(({ detail, hint }) => `${detail}${hint ? `; ${hint}` : ""}.`);
        if (refusals.length === plans.length) throw new Error(`Nothing was signed: ${refusals[0]}`);
        if (!answers.length && !stoppedSubject) {
          // The ledger had it all, so answer as the server does to statements that it has already.
          answers.push({ recorded: [], proposals: plans.flatMap((plan) => plan.proposals ?? []).map((id) => ({ proposal_id: id })) });
        }
        if (refusals.length) sessionStorage.setItem("failed", `${refusals.length} of ${plans.length} were not signed: ${refusals[0]}`);
        showResult(answers, await signExtras(key, plans), "your");
      });
    });
  });

  document.getElementById("signed")?.addEventListener("submit", (event) => {
    event.preventDefault();
    whileBusy(panel, async () => showResult(await submit([await inputIn(document, "#signed-file")?.files?.[0].text() ?? ""]), [], "the uploaded"));
  });
})();
