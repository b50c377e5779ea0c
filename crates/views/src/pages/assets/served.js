
// Served pages: times in the reader's zone, and the result of the last signature.
(() => {
  const zone = new Intl.DateTimeFormat("en-GB", { weekday: "short", year: "numeric", month: "short", day: "numeric", hour: "2-digit", minute: "2-digit", timeZoneName: "short" });
  // A report keeps to UTC, in which its days are counted.
  for (const time of document.querySelector(".report") ? [] : document.querySelectorAll("time.utc")) {
    time.title = time.textContent;
    time.textContent = zone.format(new Date(time.dateTime));
  }

  for (const [item, tone, start] of [["recorded", "good", "In the ledger: "], ["kept", "plain", "Not in the ledger yet. "], ["failed", "bad", ""]]) {
    const text = sessionStorage.getItem(item);
    sessionStorage.removeItem(item);
    if (text) document.querySelector("main section > .title").after(Object.assign(notice(tone, start + text), { role: "status" }));
  }
})();
