
// Served pages: the reader's own time as a tooltip, the way back from an error, a stop in progress, and the result of the last signature.
(() => {
  const style = { weekday: "short", year: "numeric", month: "short", day: "numeric", hour: "2-digit", minute: "2-digit", timeZoneName: "short" };
  const local = new Intl.DateTimeFormat("en-GB", style);
  // Sentences, dates and mail are in UTC, so a time in the reader's zone would seem to contradict them.
  for (const time of document.querySelectorAll("time.utc")) {
    time.title = local.format(new Date(time.dateTime));
  }

  const back = document.getElementById("go-back");
  if (back && history.length > 1) {
    back.hidden = false;
    back.addEventListener("click", () => history.back());
  }

  if (document.querySelector("[data-stopping]")) {
    const reload = setTimeout(() => location.reload(), 1500);
    for (const action of ["input", "submit"]) addEventListener(action, () => clearTimeout(reload));
  }

  for (const [item, tone, start] of [["recorded", "good", "Recorded: "], ["kept", "plain", "Not recorded yet. "], ["unchanged", "plain", ""], ["failed", "bad", ""]]) {
    const text = sessionStorage.getItem(item);
    sessionStorage.removeItem(item);
    if (text) document.querySelector("main section").prepend(Object.assign(notice(tone, start + text), { role: "status" }));
  }
})();
