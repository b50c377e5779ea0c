// Review all: showing more votes, and marking the rest as approved.
/* global fetchPage, whileBusy, inputIn */

(() => {
  const end = document.getElementById("after-cards");
  const form = end?.closest("form");
  if (!end || !form) return;

  /** @param {Element} card */
  const proposalOf = (card) => card.querySelector("[data-ballot]")?.getAttribute("data-ballot");

  /**
   * Adds the next page's cards to this form, so that one signature covers all that the member has chosen, and they can see it all.
   * @param {HTMLAnchorElement} link
   */
  const showMore = async (link) => {
    const page = await fetchPage(link.href);
    for (const part of page.querySelectorAll(".needs-script")) part.removeAttribute("hidden");

    // A vote that has opened since may have moved a card from this page to the next.
    const shown = new Set([...form.querySelectorAll("article.waiting")].map(proposalOf));
    const cards = [...page.querySelectorAll("article.waiting")].filter((card) => !shown.has(proposalOf(card)));
    end.before(...cards);
    cards[0]?.setAttribute("tabindex", "-1");
    /** @type {HTMLElement | undefined} */ (cards[0])?.focus();

    const bulk = page.getElementById("bulk");
    if (bulk && !document.getElementById("bulk")) end.after(bulk);
    const next = page.getElementById("more-votes");
    if (next) link.replaceWith(next);
    else link.closest("p")?.remove();
  };

  const approveTheRest = () => {
    for (const ballot of form.querySelectorAll("[data-bulk] [data-ballot]")) {
      const isTouched = inputIn(ballot, ":checked") || inputIn(ballot, "textarea")?.value.trim();
      if (!isTouched) inputIn(ballot, "[value=approve]")?.click();
    }
  };

  form.addEventListener("click", (event) => {
    const { target } = event;
    if (target instanceof HTMLAnchorElement && target.id === "more-votes") {
      event.preventDefault();
      whileBusy(end, () => showMore(target));
    } else if (target instanceof Element && target.id === "approve-all") {
      approveTheRest();
    }
  });
})();
