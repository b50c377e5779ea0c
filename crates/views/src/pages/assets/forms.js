// Drafts, cited files, spreadsheet uploads and links to copy.
/* global home, noble, toHex, toBase64, notice, whileBusy, inputIn */

(() => {
  const draft = document.querySelector("form.draft");

  // Nobody should sign or share a preview that no longer matches the form.
  draft?.addEventListener("input", () => {
    document.querySelector(".desk > .ballot")?.replaceChildren(notice("plain", "The form has changed. Preview it again before you sign."));
  });

  // A shared draft travels in the fragment, which has no length limit at a proxy.
  function openSharedDraft() {
    if (!draft || !location.hash.startsWith("#draft?")) return;
    const form = Object.assign(document.createElement("form"), { method: "post", action: `${home}/propose/preview` });
    for (const [name, value] of new URLSearchParams(location.hash.slice("#draft".length))) {
      form.append(Object.assign(document.createElement("input"), { type: "hidden", name, value }));
    }
    document.body.append(form);
    form.submit();
  }
  addEventListener("hashchange", openSharedDraft);
  openSharedDraft();

  /**
   * Hashes in pieces, because a cited data set may not fit in memory.
   * @param {File} file
   */
  async function sha256(file) {
    const PIECE = 4 << 20;
    const hash = noble.sha256.create();
    for (let start = 0; start < file.size; start += PIECE) {
      hash.update(new Uint8Array(await file.slice(start, start + PIECE).arrayBuffer()));
    }
    return toHex(hash.digest());
  }

  /**
   * @param {string} selector Parts of the page with one file input each.
   * @param {(file: File, part: Element) => Promise<void>} task
   */
  function onFile(selector, task) {
    for (const part of document.querySelectorAll(selector)) {
      const input = inputIn(part, "[type=file]");
      input?.addEventListener("change", () => whileBusy(part, async () => {
        const file = input.files?.[0];
        // The result must belong to the file that the input shows.
        input.inert = true;
        await (file ? task(file, part) : Promise.resolve()).finally(() => { input.inert = false; });
      }));
    }
  }

  onFile(".cite", async (file, part) => {
    const [name, hash] = [inputIn(part, "[name$=name]"), inputIn(part, "[name$=sha256]")];
    if (!name || !hash) return;
    name.value = file.name;
    hash.value = "";
    hash.value = await sha256(file);
  });

  onFile("[data-sha256]", async (file, part) => {
    if (await sha256(file) !== part.getAttribute("data-sha256")) throw new Error(`${file.name} is not the cited file: its contents differ.`);
    part.querySelector("[role=alert]")?.append(notice("good", `${file.name} is exactly the cited file.`));
  });

  // Sent as bytes, so that the server can detect the spreadsheet's encoding.
  onFile("form.upload", async (file, part) => {
    if (file.size > 600_000) throw new Error("This file is larger than 600 kB. Split it, or import it on the command line.");
    const content = inputIn(part, "[name=content]");
    if (!content) return;
    content.value = toBase64(new Uint8Array(await file.arrayBuffer()));
    content.form?.submit();
  });

  for (const part of document.querySelectorAll(".share")) {
    part.querySelector("button")?.addEventListener("click", () => whileBusy(part, async () => {
      await navigator.clipboard.writeText(part.querySelector("a")?.href ?? "");
      part.querySelector("[role=alert]")?.append(notice("good", "Copied."));
    }));
  }

  document.getElementById("approve-all")?.addEventListener("click", () => {
    for (const choice of document.querySelectorAll(".choice")) {
      if (!inputIn(choice, ":checked")?.value) inputIn(choice, "[value=approve]")?.click();
    }
  });
})();
