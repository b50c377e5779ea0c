// Drafts, cited files, spreadsheet uploads and links to copy.
/* global home, noble, toHex, toBase64, notice, postJson, repost, whileBusy, inputIn */

(() => {
  const draft = document.querySelector("form.draft");

  // Nobody should sign or share a preview that no longer matches the form.
  draft?.addEventListener("input", () => {
    document.querySelector(".desk > .ballot")?.replaceChildren(notice("plain", "The form has changed. Preview it again."));
  });

  // A shared draft travels in the fragment, which has no length limit at a proxy.
  function openSharedDraft() {
    if (!draft || !location.hash.startsWith("#draft?")) return;
    repost("/propose/preview", new URLSearchParams(location.hash.slice("#draft".length)));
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
    // Review all adds cards after the page has loaded.
    addEventListener("change", ({ target: input }) => {
      if (!(input instanceof HTMLInputElement) || input.type !== "file") return;
      const part = input.closest(selector);
      if (!part) return;
      whileBusy(part, async () => {
        const file = input.files?.[0];
        // The result must belong to the file that the input shows.
        input.inert = true;
        await (file ? task(file, part) : Promise.resolve()).finally(() => { input.inert = false; });
      });
    });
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

  // Sent as bytes, so that the server can detect the encoding, and in pieces that a proxy lets through.
  onFile("form.upload", async (file) => {
    const PIECE = 512 << 10;
    if (!file.size || file.size > 16 << 20) throw new Error("This file is empty or larger than 16 MiB.");
    let id = "";
    for (let start = 0; start < file.size; start += PIECE) {
      const content = toBase64(new Uint8Array(await file.slice(start, start + PIECE).arrayBuffer()));
      id = (await postJson("/inventory/upload", JSON.stringify({ file: id || null, content }))).file;
    }
    location.assign(`${home}/inventory/import?file=${id}`);
  });

  // Nobody should sign a preview of other columns than those shown.
  document.getElementById("columns")?.addEventListener("input", () => {
    document.getElementById("preview-rows")?.replaceChildren(notice("plain", "The choices have changed. Update the preview."));
  });

  // A form that meets an expired login is kept for this tab, and comes back after the login.
  addEventListener("submit", ({ target }) => {
    if (!(target instanceof HTMLFormElement) || target.method !== "post" || !target.matches(".draft, .signing form")) return;
    sessionStorage.setItem("posted", JSON.stringify([...new FormData(target)]));
  });
  const [posted, interrupted] = ["posted", "interrupted"].map((item) => sessionStorage.getItem(item));
  sessionStorage.removeItem("posted");
  if (document.querySelector("form.login")) {
    if (posted) sessionStorage.setItem("interrupted", posted);
    if (posted ?? interrupted) document.querySelector("main .title")?.after(notice("plain", "Your login has ended. What you typed is kept: log in to continue."));
  } else if (interrupted) {
    sessionStorage.removeItem("interrupted");
    restore(JSON.parse(interrupted));
  }

  /** @param {[string, string][]} fields */
  function restore(fields) {
    if (fields.some(([name]) => name === "title")) return repost("/propose/preview", fields);
    for (const [name, value] of fields) {
      for (const field of /** @type {NodeListOf<HTMLInputElement>} */ (document.getElementsByName(name))) {
        if (field.type === "radio") field.checked = field.value === value;
        else if (field.type === "textarea") field.value = value;
        if (field.type === "textarea" && value) field.closest("details")?.setAttribute("open", "");
      }
    }
  }

  for (const part of document.querySelectorAll(".share")) {
    part.querySelector("button")?.addEventListener("click", () => whileBusy(part, async () => {
      await navigator.clipboard.writeText(part.querySelector("a")?.href ?? "");
      part.querySelector("[role=alert]")?.append(notice("good", "Copied."));
    }));
  }
})();
