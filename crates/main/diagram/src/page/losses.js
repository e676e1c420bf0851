
// ---- Lost messages as evidence --------------------------------------------------------------------------------------------
// A sender repeats a lost message, so equal ones share a link, with their number and their times.

/* global BODY, FROM, LOST, REASON, TO, TYPE, make, messageLink, run, seconds, valuesOf */
/* exported lossLinks */

// The most times of equal messages that are listed. Of more, only the first and the last are.
const MOST_LOSS_TIMES = 3;

function timesOfLosses(places) {
  const times = [...new Set(places.map((place) => seconds(run.timeOf[run.ended[place]])))];
  const when = times.length > MOST_LOSS_TIMES ? `from ${times[0]} to ${times.at(-1)}` : `at ${times.join(", ")}`;
  return places.length > 1 ? `${places.length.toLocaleString("en")} times, ${when}` : when;
}

// A link for each distinct one of these messages. It counts all equal ones that were sent from `first` to `last`.
function lossLinks(places, first, last) {
  const route = (place) => [FROM, TO, TYPE, REASON].map((field) => run.messages[place][field]).join();
  const content = (place) => `${route(place)} ${valuesOf(run.messages[place][BODY])}`;
  const routes = new Set(places.map(route)), named = new Set(places);
  const groups = new Map(places.map((place) => [content(place), []]));
  run.fate.forEach((fate, place) => {
    const isThen = named.has(place) || (run.sent[place] >= first && run.sent[place] <= last);
    if (fate === LOST && isThen && routes.has(route(place))) groups.get(content(place))?.push(place);
  });
  const sorted = [...groups.values()].sort(([one], [other]) => one - other);
  return sorted.map((equal) => make("div", { class: "lost" }, messageLink(equal[0]), " ", make("span", { class: "faint" }, timesOfLosses(equal))));
}
