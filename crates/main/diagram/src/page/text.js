
// ---- The text -------------------------------------------------------------------------------------------------------------

const byId = (id) => document.getElementById(id);

// An element with text and other elements in it. Text never becomes markup.
function make(name, attributes, ...children) {
  const element = document.createElement(name);
  for (const [attribute, value] of Object.entries(attributes)) {
    if (attribute.startsWith("on")) element.addEventListener(attribute.slice(2), value);
    else element.setAttribute(attribute, value);
  }
  element.append(...children);
  return element;
}

// What cannot be seen, or changes the order of what is seen, as escapes.
const CONTROLS = "\\u0000-\\u0009\\u000b-\\u001f\\u007f-\\u009f\\u00ad";
const FORMATS = "\\u061c\\u180e\\u200b-\\u200f\\u2028-\\u202e\\u2060-\\u206f\\ufeff\\ufff9-\\ufffb";
const UNSEEN = new RegExp(`[${CONTROLS}${FORMATS}]`, "g");
const MOST_TEXT = 400, MOST_LINES_OF_TEXT = 16000; // characters that are shown of a text on one line, and on more

function visibleText(text, most = MOST_TEXT) {
  const rest = text.length > most ? `… (${counted(text.length - most, "more character")})` : "";
  return text.slice(0, most).replace(UNSEEN, (mark) => `\\u{${mark.codePointAt(0).toString(16)}}`) + rest;
}
const words = (text, kind = "text") => make("span", { class: kind }, visibleText(text));

const counted = (number, what) => `${number.toLocaleString("en")} ${what}${number === 1 ? "" : "s"}`;

function seconds(at) {
  const [whole, part] = (at / 1e6).toFixed(6).split(".");
  return `${whole}.${part.slice(0, 3)}${part.slice(3).replace(/0+$/, "")}\u00a0s`;
}

// JSON in lines. Its tokens stay as they are written: a parser would round large numbers.
function inLines(json, room = 46) {
  const tokens = json.match(/"(?:[^"\\]+|\\.)*"|[{}[\],:]|[^\s{}[\],:"]+/g) ?? [];
  let next = 0;
  const value = (indent) => {
    const open = tokens[next++];
    if (open !== "{" && open !== "[") return open;
    const items = [];
    while (next < tokens.length && tokens[next] !== "}" && tokens[next] !== "]") {
      let item = value(`${indent}  `);
      if (tokens[next] === ":") {
        next++;
        item += `: ${value(`${indent}  `)}`;
      }
      items.push(item);
      if (tokens[next] === ",") next++;
    }
    const close = tokens[next++] ?? "";
    const short = `${open}${items.join(", ")}${close}`;
    if (short.length + indent.length <= room && !short.includes("\n")) return short;
    return `${open}${items.map((item) => `\n${indent}  ${item}`).join(",")}\n${indent}${close}`;
  };
  return value("");
}

const nameOf = (node) => run.nodes[node][2] ?? run.nodes[node][0];

const serverOf = (place) => (run.operations[place][SERVER] < 0 ? "" : `@${nameOf(run.operations[place][SERVER])}`);

const textBlock = (text) => make("pre", { class: "text", tabindex: "0" }, visibleText(text, MOST_LINES_OF_TEXT));

// An operation and its answer in few words: `read key=5 → 3`. The key is left out if it is `key`.
function operationInShort(place, key) {
  const text = run.operations[place][OPERATION], answer = run.operations[place][BRIEF];
  const clipped = (words, most) => visibleText(words.length > most ? `${words.slice(0, most).replace(/[^\s,]*$/, "")}…` : words);
  // The answer to a transaction repeats its steps.
  const steps = stepsInWords(stepsOfOperation(place));
  if (steps !== "") return clipped(steps, 200) + (answer.startsWith("[[") ? "" : ` → ${clipped(answer, 40)}`);
  const request = key === undefined ? text : text.replace(` key=${key}`, "").replace(/ (value|from|to)=/g, " ");
  return `${clipped(request, 80)} → ${clipped(answer, 40)}`;
}

// The type of a message and about `most` characters of what it says. A text that begins with its type does not repeat it.
function messageInShort(place, most) {
  const message = run.messages[place], type = run.types[message[TYPE]], content = contentOf(type, message[BODY], most);
  return message[PORT] !== "" && content.startsWith(` ${type}`) ? content.slice(1) : type + content;
}

// One line about an item.
function sentence(item) {
  const place = placeOf(item);
  switch (kindOf(item)) {
    case A_MESSAGE: {
      const [from, to, type, body, , , , , fate, reason] = run.messages[place];
      const end = fate === LOST ? `, lost: ${reason}` : fate === OPEN ? ", still in flight at the end" : "";
      // A packet without data is shown only if it was lost. It would have opened, closed or confirmed.
      const text = body === "{}" ? `${run.types[type]} (connection setup, teardown or acknowledgment)` : messageInShort(place, 40);
      return `${nameOf(from)} → ${nameOf(to)} ${text}${end}`;
    }
    case AN_OPERATION: {
      const [client, text, , , , , answer, , judgement, brief] = run.operations[place];
      const steps = stepsInWords(stepsOfOperation(place));
      const whole = steps === "" ? `${text} → ${answer}` : `txn ${steps}${brief.startsWith("[[") ? "" : ` → ${answer}`}`;
      return `${nameInCycle(place)}${JUDGEMENT_SIGNS[judgement]}${nameOf(client)} ${whole}`;
    }
    case A_FAULT: {
      const { text, first, last } = run.faults[place];
      if (last !== run.last && run.timeOf[first] === run.timeOf[last]) return `${text}, for an instant at ${seconds(run.timeOf[first])}`;
      return `${text}, ${seconds(run.timeOf[first])} to ${last === run.last ? "the end" : seconds(run.timeOf[last])}`;
    }
    case A_STEP: {
      const [, , node, what, text] = run.steps[place];
      if (run.diskLosses[place]) return `${nameOf(node)} crashed and lost ${run.diskLosses[place].summary}`;
      return `${nameOf(node)} ${what === "message" ? "receives a message" : what} ${text}`.trimEnd();
    }
    case A_DISK_CALL: case A_DISK_RUN: return `${nameOf(run.diskCalls[place][NODE])} ${diskText(item)}`;
    default: {
      const [, , kind, text] = run.notes[place];
      return `${["command", "output", "partition", "warning", "finding"][kind]}: ${text}`;
    }
  }
}

// All about an item, for a person who points at it.
function describe(item) {
  const place = placeOf(item);
  // The verdict says what the first failure is.
  const isVerdict = kindOf(item) === A_NOTE && eventOf(item) === run.findings[0]?.event && run.notes[place][NOTE_KIND] > WARNING;
  const parts = [make("h3", { class: "text" }, isVerdict ? "The failure" : visibleText(sentence(item)))];
  const line = (text, kind = "faint") => parts.push(make("p", { class: `text ${kind}` }, visibleText(text)));
  const lines = (text) => parts.push(textBlock(text));
  const tellStep = (step) => {
    const [, , node, , , , , changes, log] = run.steps[step];
    const { store = [], ...others } = changes ?? {};
    const fields = Object.entries(others).map(([field, value]) => fieldText(field, value));
    const changed = [...fields, ...store.map((pair) => pair.join(":"))];
    if (changed.length > 0) line(`${nameOf(node)} after this step: ${changed.join(", ")}`, "");
    if (log !== "") lines(log.trimEnd());
  };
  if (kindOf(item) === A_MESSAGE) {
    const [, , , body, sentAt, , endedAt, , fate, , marks] = run.messages[place];
    const end = fate === OPEN ? "" : `, ${fate === LOST ? "lost" : "arrived"} at ${seconds(endedAt)}`;
    line(`sent at ${seconds(sentAt)}${end}`);
    if (run.messages[place][PORT] !== "") line(run.messages[place][PORT]);
    const names = MARK_NAMES.filter((_, bit) => marks & (1 << bit));
    if (names.length > 0) line(names.join(", "));
    if (run.receipt[place] >= 0) tellStep(run.receipt[place]);
    lines(body.length > MOST_LINES_OF_TEXT ? body : inLines(body));
  } else if (kindOf(item) === AN_OPERATION) {
    const [, , begunAt, , doneAt, done] = run.operations[place];
    const server = run.operations[place][SERVER] < 0 ? "" : `, sent to ${nameOf(run.operations[place][SERVER])}`;
    line(`${done < 0 ? `began at ${seconds(begunAt)}` : `${seconds(begunAt)} to ${seconds(doneAt)}`}${server}`);
  } else if (kindOf(item) === A_FAULT) {
    const fault = run.faults[place], lost = lossesOf(fault).length;
    if (fault.links.length > 0) line(`${fault.kind}: ${linksInWords(fault)}`, "");
    if (lost > 0) line(`${counted(lost, "message")} lost`);
  } else {
    line(`at ${seconds(run.timeOf[eventOf(item)])}`);
    if (kindOf(item) === A_STEP) tellStep(place);
    else if (kindOf(item) === A_NOTE) outputsOf(place).forEach((text) => line(text, ""));
  }
  return parts;
}

// What a command printed, at most the first lines: the notes up to the next one.
function outputsOf(place) {
  if (run.notes[place][NOTE_KIND] !== COMMAND) return [];
  const next = run.notes.findIndex(([, , kind], other) => other > place && kind === COMMAND);
  return run.notes.slice(place + 1, next < 0 ? run.notes.length : next).slice(0, MOST_LINES).map((note) => note[NOTE]);
}

// A field of a state with its value.
function fieldText(field, value) {
  const texts = { queued: `${value} waiting`, length: counted(value, "block"), role: value, term: `${run.term} ${value}` };
  return texts[field] ?? `${field} ${value}`;
}

// A button that chooses an item.
const link = (item, text, more = {}) =>
  make("button", { type: "button", class: "link text", onclick: () => { choose(item); revealDiagram(); }, ...more }, text);

// The chosen event, with what caused it and what it caused.
function showChosen() {
  const section = byId("event");
  section.hidden = view.chosen === undefined;
  if (section.hidden) return section.replaceChildren();
  const cause = causeOf(view.chosen);
  const effects = effectsOf(view.chosen).slice(0, 12).map((effect) => ["caused", effect]);
  const answer = kindOf(view.chosen) === AN_OPERATION ? answerOf(placeOf(view.chosen)) : undefined;
  const links = cause === undefined ? effects : [["caused by", cause], ...effects];
  if (answer !== undefined) links.push(["answered by", messageItem(answer)]);
  // A step that only takes a message and sends others is told by these.
  const throughSteps = links.flatMap(([word, item]) => {
    if (kindOf(item) !== A_STEP || run.steps[placeOf(item)][WHAT] === "timer") return [[word, item]];
    const next = word === "caused" ? effectsOf(item).slice(0, 12) : [causeOf(item) ?? item];
    return next.map((one) => [word, one]);
  });
  const rows = throughSteps.map(([word, item]) => make("li", {}, `${word} `, link(item, visibleText(sentence(item)))));
  section.replaceChildren(...describe(view.chosen), make("ul", {}, ...rows), ...diskLinks(view.chosen));
}

// How many keys, blocks or requests of a server are shown.
const MOST_KEYS = 300, MOST_KEYS_AT_FIRST = 12, MOST_LINES = 30;
const openServers = new Set();

function showServers() {
  const { event, at } = view.cursor;
  // What the last change before the cursor has changed is marked.
  const changedAt = run.changes[firstAtLeast(run.changes, event + 1) - 1];
  const marked = (since) => (since !== undefined && since === changedAt ? "text changed" : "text");
  byId("now").textContent = `Servers at ${seconds(at)}`;
  const shown = run.servers.filter((node) => !view.hiddenNodes.has(node));
  byId("servers").replaceChildren(...shown.map((node) => showServer(node, event, marked)));
  const faults = faultsBetween(event, event).slice(0, MOST_LINES).map(faultItem);
  byId("in-force").hidden = faults.length === 0;
  byId("in-force").lastChild.replaceChildren(...faults.map((item) => make("li", {}, link(item, visibleText(sentence(item))))));
  for (const plot of document.querySelectorAll(".timeline-plot")) plot.style.setProperty("--cursor", `${(100 * at) / plot.dataset.end}%`);
  followCursorInLog();
}

function showServer(node, event, marked) {
  const history = run.histories[node], name = nameOf(node);
  const life = latest(history.life, event);
  const head = [make("b", {}, name)];
  const server = (...rest) => {
    const element = make("details", { class: "server", "data-server": name }, make("summary", {}, ...head), ...rest);
    element.open = openServers.has(node);
    return element;
  };
  if (!life) {
    head.push(words("not started", "faint"));
    return server();
  }
  if (life.value.what === "died") {
    head.push(words(`${life.value.text} at ${seconds(run.timeOf[life.event])}`, "loss"));
    return server();
  }
  if (life.value.what === "paused") head.push(words("paused", "loss"));
  // What it said of itself in an earlier life does not count.
  const starts = history.life.events.filter((_, place) => history.life.values[place].what === "started");
  const birth = starts[firstAtLeast(starts, event + 1) - 1];
  const known = (field) => {
    const found = latest(history[field], event);
    return found && found.event >= birth ? found : undefined;
  };
  const role = known("role");
  if (role) head.push(make("b", { class: `${marked(role.event)} ${role.value}` }, role.value));
  for (const field of ["term", "length", "queued"]) {
    const found = known(field);
    if (found) head.push(words(fieldText(field, found.value), marked(found.event)));
  }
  const hasStore = history.keys.size > 0 || history.length.events.length > 0 || history.store.events.length > 0;
  if (!hasStore && head.length === 1) head.push(words("running", "faint"));
  const element = hasStore || run.parts.size > 0 ? server(showParts(history, event, marked, known("length")?.value)) : server();
  const putStore = () => {
    for (const old of element.querySelectorAll(".store, .read")) old.remove();
    if (hasStore) element.firstChild.append(showStore(history, event, marked, element.open ? MOST_KEYS : MOST_KEYS_AT_FIRST));
    else element.firstChild.append(...showReads(node, event, element.open));
  };
  putStore();
  element.classList.toggle("was-read", element.querySelector(".read") !== null);
  element.addEventListener("toggle", () => {
    if (element.open) openServers.add(node);
    else openServers.delete(node);
    putStore();
  });
  return element;
}

// The keys with their values; of many those that changed last.
function showStore(history, event, marked, most) {
  const { entries, isWhole } = storeAt(history, event);
  const least = entries.map(([, since]) => since).sort((one, other) => other - one)[most - 1] ?? 0;
  const shown = entries.filter(([, since]) => since >= least).slice(0, most);
  const pairs = shown.map(([text, since]) => words(text, marked(since)));
  if (entries.length > shown.length) pairs.push(words(`and ${counted(entries.length - shown.length, "more key")}`, "faint"));
  if (!isWhole) pairs.push(words(entries.length > 0 ? "other keys: unknown" : "store: unknown", "faint"));
  else if (entries.length === 0) pairs.push(words("store: empty", "faint"));
  return make("div", { class: "store" }, ...pairs);
}

// Its chain, log and waiting requests, where these are known.
function showParts(history, event, marked, length) {
  const list = make("dl", {});
  const isRead = run.statesEnd === undefined || event < run.statesEnd;
  const part = (name, isKnown, { since, lines, count }) => {
    const rows = lines.map((line) => make("li", { class: "text", tabindex: "-1" }, visibleText(line)));
    const content = !isKnown ? "unknown" : rows.length === 0 ? "empty" : make("ol", {}, ...rows);
    list.append(make("dt", {}, `${name}${count > lines.length ? `, the last ${lines.length} of ${count}` : ""}`));
    list.append(make("dd", { class: marked(since) }, content));
  };
  const chain = chainAt(history, event, MOST_LINES) ?? { length: 0, blocks: [] };
  part("chain", isRead && chain.length === length, { since: chain.event, lines: chain.blocks, count: chain.length });
  for (const [field, name] of [["log", "log entries not yet in the chain"], ["queue", "queued requests"]]) {
    const { event: since, value: lines = [] } = latest(history[field], event) ?? {};
    part(name, isRead && run.parts.has(field), { since, lines: lines.slice(-MOST_LINES), count: lines.length });
  }
  return list;
}

// The events as a list of buttons: the same as in the diagram, for readers of text.
const LISTED = 50;
let listStart = 0;

function showList(start = firstAtLeast(view.items, view.chosen ?? itemOf(view.cursor.event, 0, 0)) - 5) {
  if (!byId("list").open) return;
  listStart = Math.max(0, Math.min(start, view.items.length - LISTED));
  const rows = [...view.items.subarray(listStart, listStart + LISTED)].map((item) => {
    const text = `${seconds(run.timeOf[eventOf(item)])} ${visibleText(sentence(item))}`;
    return make("li", {}, link(item, text, item === view.chosen ? { "aria-current": "true" } : {}));
  });
  byId("list").querySelector("ol").replaceChildren(...rows);
}
