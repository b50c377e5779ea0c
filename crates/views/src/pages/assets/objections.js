// Nobody approves without seeing a rejection, or the lift that a stop would undo, even if that came after the page was opened.
/* global postJson, whileBusy, inputIn, notice, codeOf */
/* exported refuseUnseenObjections */

/**
 * Shows the rejections that are newer than the page, and throws if an approval that they concern is chosen.
 * @param {Element} panel
 */
async function refuseUnseenObjections(panel) {
  if (!inputIn(panel, ".choice [value=approve]:checked")) return;
  /** @type {{entries: number, objections: Record<string, string[]>}} */
  const { entries, objections } = await postJson(`/objections?after=${panel.getAttribute("data-entries")}`, "{}");
  panel.setAttribute("data-entries", String(entries));
  const disputed = [...panel.querySelectorAll("[data-ballot]")].filter((part) => {
    const found = objections[part.getAttribute("data-ballot") ?? ""];
    if (!found) return false;
    part.prepend(...found.map((text) => notice("bad", text)));
    part.closest("[data-bulk]")?.removeAttribute("data-bulk");
    const approval = inputIn(part, "[value=approve]:checked");
    if (approval) approval.checked = false;
    return approval;
  });
  for (const part of disputed) inputIn(part, "[type=radio][value='']")?.click();
  if (!disputed.length) return;
  const names = disputed.flatMap((part) => part.closest("[data-heading]")?.getAttribute("data-heading") ?? []);
  throw new Error(`Nothing was signed. Colleagues have voted against ${names.join(" and ") || "this"} since you opened the page. Read why above, and choose again.`);
}

// Forms that the server signs.
for (const panel of document.querySelectorAll(".signing:has(> form[method=post] .choice)")) {
  const form = panel.querySelector("form");
  form?.addEventListener("submit", (event) => {
    event.preventDefault();
    whileBusy(panel, async () => {
      // After an expired login, the form comes back on a current page.
      await refuseUnseenObjections(panel).catch((error) => {
        if (!codeOf(error).startsWith("access.")) throw error;
      });
      form.submit();
    });
  });
}
