
// ---- The verdict ------------------------------------------------------------------------------------------------------------
// The evidence of each finding: a figure, and links to what may have caused it. Problems name operations by the events in
// which they began; a record that leaves out events may lack some of them.

// The most findings and warnings that are listed, and the most faults that are named as causes.
const MOST_FINDINGS = 30, MOST_CAUSES = 6;

function operationOf(event) {
  const place = firstAtLeast(run.begun, event);
  return run.begun[place] === event ? place : undefined;
}
const operationsOf = (events = []) => events.flatMap((event) => operationOf(event) ?? []);
const endOf = (place) => (run.done[place] < 0 ? run.begun[place] : run.done[place]);

// The operations that the main problem of a finding names: the wrong answers, and what they contradict. Related writes follow.
function namedOperations({ problems, main, writes }) {
  const problem = problems[main];
  // The final reads of a set come long after the loss.
  return problem.exhibit?.kind === "elements" ? [] : [...operationsOf([...(problem.wrong ?? []), ...(problem.witnesses ?? [])]), ...writes];
}

// Finds the operations that stand out in the diagram, and names the transactions of all cycles, in the order of their beginnings.
function readNamedOperations() {
  run.named = new Set(run.findings.flatMap(namedOperations));
  run.cycleNames = new Map();
  const cycles = run.findings.flatMap(({ problems }) => problems).filter(({ exhibit }) => exhibit?.kind === "cycle");
  for (const event of cycles.flatMap(({ wrong = [] }) => wrong.toSorted((one, other) => one - other))) {
    if (!run.cycleNames.has(event)) run.cycleNames.set(event, `T${run.cycleNames.size + 1}`);
  }
}
const isNamed = (place) => run.operations[place][JUDGEMENT] === WRONG || run.named.has(place);
const nameInCycle = (place) => (run.cycleNames.has(run.begun[place]) ? `${run.cycleNames.get(run.begun[place])} ` : "");

// Chooses the operation that a finding is about, or else the finding itself. Its landmarks come into sight.
function goToFinding(finding) {
  const place = finding.operation;
  if (place === null) choose(itemOf(finding.event, A_NOTE, firstAtLeast(run.noteEvent, finding.event)), finding.wrongAt);
  else choose(operationItem(place), endOf(place));
  frameLandmarks(landmarksOf(finding));
}

// The events that tell the story of a finding: its operations, the faults since the first of them, and the first losses of both.
// Without such a fault it is the last one before, and without operations those that began during the faults.
function landmarksOf(finding) {
  const operations = [...namedOperations(finding), ...(finding.operation === null ? [] : [finding.operation])];
  const first = Math.min(finding.wrongAt - 1, ...operations.map((place) => run.begun[place]));
  // An element is lost after it was added.
  const last = finding.problems[finding.main].exhibit?.kind === "elements" ? finding.event : finding.wrongAt;
  const during = faultsBetween(first, last).slice(0, MOST_CAUSES);
  const faults = (during.length > 0 ? during : faultsBetween(0, first).slice(-1)).map((place) => run.faults[place]);
  if (operations.length === 0) {
    const isDuringFault = (place) => faults.some((fault) => fault.first <= run.begun[place] && run.begun[place] < Math.min(fault.last, last));
    operations.push(...[...run.operations.keys()].filter((place) => !isProbe(place) && isDuringFault(place)).slice(0, MOST_CAUSES / 2));
  }
  const losses = [...operations.map((place) => run.losses[place] ?? []), ...faults.map(lossesOf)].flatMap((lost) => lost.slice(0, 1));
  const hasEnded = (fault) => fault.last < last && run.timeOf[fault.last] > run.timeOf[fault.first];
  return [
    finding.wrongAt,
    ...operations.flatMap((place) => [run.begun[place], endOf(place)]),
    ...losses.map((place) => run.sent[place]).filter((event) => event < last),
    ...faults.flatMap((fault) => (hasEnded(fault) ? [fault.first, fault.last] : [fault.first])),
  ];
}

function frameOperation(place) {
  choose(operationItem(place), endOf(place));
  frameEvents(run.begun[place], endOf(place));
}

function goToOperation(place) {
  frameOperation(place);
  revealDiagram();
}

// A link to an operation, with its judgement. `key` is left out of the text, if it is given.
function operationLink(place, key) {
  const judgement = run.operations[place][JUDGEMENT];
  const text = `${nameInCycle(place)}${JUDGEMENT_SIGNS[judgement]}${nameOf(run.operations[place][CLIENT])}${serverOf(place)} ${operationInShort(place, key)}`;
  const onclick = () => goToOperation(place);
  return make("button", { type: "button", class: `link text ${JUDGEMENT_CLASSES[judgement]}`, title: text, onclick }, text);
}

const messageLink = (place) => link(messageItem(place), visibleText(sentence(messageItem(place))));

// The operations on one key as bars in the order of their events. Numbers before the bars are an order in which the operations
// can have taken effect; the wrong answer has no place in any.
function registerFigure({ calls, order, possible }, problem) {
  const places = operationsOf(calls), [wrong] = operationsOf(problem.wrong);
  if (wrong === undefined) return [];
  const isOpen = (place) => !run.operations[place][IS_KNOWN] || run.done[place] > run.done[wrong];
  const events = places.flatMap((place) => (isOpen(place) ? [run.begun[place]] : [run.begun[place], run.done[place]]));
  events.sort((one, other) => one - other);
  const percent = (event) => (100 * firstAtLeast(events, event)) / (events.length - 0.5);
  const ranks = new Map(operationsOf(order).map((place, rank) => [place, rank + 1]));
  const key = /\bkey=(\S+)/.exec(run.operations[wrong][OPERATION])?.[1];
  const rows = places.flatMap((place) => {
    const [left, right] = [percent(run.begun[place]), isOpen(place) ? 100 : percent(run.done[place])];
    const bar = make("i", { class: `${JUDGEMENT_CLASSES[run.operations[place][JUDGEMENT]]} ${isOpen(place) ? "open" : ""}` });
    Object.assign(bar.style, { left: `${left}%`, width: `${right - left}%` });
    return [operationLink(place, key), make("b", {}, ranks.get(place) ?? ""), make("div", { class: "track" }, bar)];
  });
  const held = possible.length === 0 ? [] : [make("p", { class: "text" }, "Possible values: ", make("b", { class: "good" }, visibleText(possible.join(", "))))];
  const caption = `The last operations on ${key === undefined ? "the key" : `key ${key}`}. The numbers show an order that is consistent with all earlier responses.`;
  return [make("p", { class: "faint text" }, visibleText(caption)), make("div", { class: "register" }, ...rows), ...held];
}

// Who lacks which element, with the addition of each and the first message with it that was lost.
function elementsFigure({ servers, lost, more }) {
  const row = ({ element, added, lacking }) => {
    const place = operationOf(added), [message] = run.losses[place] ?? [];
    const cell = (server) => make("td", { class: lacking.includes(server) ? "wrong" : "right" }, lacking.includes(server) ? "✗" : "✓");
    const name = place === undefined ? element : link(operationItem(place), element);
    const loss = message === undefined ? "" : link(messageItem(message), `${nameOf(run.from[message])} → ${nameOf(run.to[message])}`);
    return make("tr", {}, make("th", {}, name), ...servers.map(cell), make("td", {}, loss));
  };
  const head = make("tr", {}, ...["element", ...servers, "first lost"].map((text) => make("th", {}, text)));
  const rest = more > 0 ? [make("p", { class: "faint" }, `and ${counted(more, "more element")}`)] : [];
  return [make("div", { class: "grid" }, make("table", {}, head, ...lost.map(row))), ...rest];
}

// The state that decided an expectation. The heading of its finding says what was expected and found.
function expectationFigure(_, problem) {
  const state = problem.text.split("\n").slice(1).map((line) => line.slice(2)).join("\n");
  return state === "" ? [] : [textBlock(state)];
}

const FIGURES = { register: registerFigure, elements: elementsFigure, cycle: cycleFigure, expectation: expectationFigure };

// Which servers claim to lead at an event.
function leadersAt(event) {
  return run.servers.flatMap((node) => {
    const { role, term, life } = run.histories[node], claim = latest(role, event);
    const hasDied = life.events.some((other, place) => other > claim?.event && other <= event && life.values[place].what === "died");
    if (claim?.value !== "leader" || hasDied) return [];
    const number = latest(term, event)?.value;
    return [`${nameOf(node)}${number === undefined ? "" : ` (${run.term} ${number})`}`];
  });
}

// What may have caused a problem: who gave the answer, which operation it misses, what was lost, and the faults of that time.
function causesOf(problem, finding) {
  const wrong = operationsOf(problem.wrong), rows = [];
  const elements = problem.exhibit?.kind === "elements" ? [problem.exhibit.lost[0].added] : [];
  const missed = operationsOf([...(problem.witnesses ?? []), ...elements]);
  const row = (name, ...items) => { if (items.length > 0) rows.push(make("dt", {}, name), make("dd", {}, ...items)); };
  const kind = problem.exhibit?.kind;
  if (kind === undefined || kind === "expectation") row("operation", ...wrong.map((place) => operationLink(place)));
  if (kind !== "elements" && kind !== "cycle") row("answered by", ...wrong.flatMap((place) => answerOf(place) ?? []).map(messageLink));
  // A read that surprises an expectation may be legal.
  const relation = kind === "expectation" ? "last acknowledged write" : "misses";
  row(kind === "elements" || wrong.length === 0 ? "written by" : relation, ...missed.map((place) => operationLink(place)));
  const writes = problem === finding.problems[finding.main] ? finding.writes : [];
  row(finding.read === null ? "last writes" : "written by", ...writes.map((place) => operationLink(place)));
  const named = [...wrong, ...missed, ...writes];
  const last = wrong.length > 0 ? Math.max(...wrong.map(endOf)) : missed.length > 0 ? finding.event : finding.wrongAt;
  const first = Math.min(last - 1, ...named.map((place) => run.begun[place]));
  const faultLink = (place) => link(faultItem(place), visibleText(sentence(faultItem(place))));
  const during = faultsBetween(first, last), before = faultsBetween(0, first).filter((place) => !during.includes(place));
  // A stall, a flipped bit or a wiped disk is a step of a node, and is not drawn as a period.
  const periodEdges = new Set(run.faults.flatMap((fault) => [fault.first, fault.last]));
  const atNodes = run.steps.flatMap((step, place) => (step[WHAT] === "fault" ? [stepItem(place)] : []))
    .filter((item) => eventOf(item) <= last && !periodEdges.has(eventOf(item)));
  const none = run.faults.length + atNodes.length === 0 ? "none: the run has no recorded fault" : "none";
  row(kind === "elements" || writes.length > 0 ? "faults since" : "faults at that time", ...(during.length > 0 ? during.slice(0, MOST_CAUSES).map(faultLink) : [none]));
  row("earlier faults", ...before.slice(-MOST_CAUSES / 2).map(faultLink));
  row("at nodes", ...atNodes.slice(-MOST_CAUSES / 2).map((item) => link(item, visibleText(sentence(item)))));
  const carried = [...missed, ...writes];
  let lost = carried.flatMap((place) => run.losses[place] ?? []), since = Math.min(...carried.map((place) => run.begun[place]));
  // Binary packets do not show which write they carry.
  if (lost.length === 0 && (missed.length === 0 || kind === "expectation")) [lost, since] = [wrong.flatMap((place) => run.pasts[place]?.lost ?? []), 0];
  row("lost messages", ...lossLinks(lost, since, last));
  // The steps that led to the answer may have had a message that the network held back, copied or reordered.
  const received = wrong.flatMap((place) => run.pasts[place]?.steps ?? []).map((step) => causeOf(stepItem(step)));
  const unusual = received.filter((item) => kindOf(item) === A_MESSAGE).map(placeOf).filter((place) => run.marks[place] !== 0);
  for (const place of unusual.slice(-MOST_CAUSES)) {
    const times = `sent at ${seconds(run.timeOf[run.sent[place]])}, arrived at ${seconds(run.timeOf[run.ended[place]])}`;
    row(MARK_NAMES.find((_, bit) => run.marks[place] & (1 << bit)), messageLink(place), make("span", { class: "unusual" }, times));
  }
  row("lost on disk", ...lossyCrashes(last).slice(-MOST_CAUSES / 2).map(stepItem).map((item) => link(item, visibleText(sentence(item)))));
  const leaders = leadersAt(last);
  if (leaders.length > 0) row(leaders.length > 1 ? "leaders" : "leader", leaders.join(", "));
  if (kind === "elements") row("final read", ...wrong.map((place) => operationLink(place)));
  return make("dl", { class: "causes" }, ...rows);
}

// The commands that start the system and the workload. An anomaly without a fault is often a matter of their isolation levels.
function setupOfRun() {
  const rows = run.notes.map(([, , kind, text]) => kind === COMMAND && /^(run|workload) (.*)/.exec(text)).filter(Boolean).slice(0, MOST_CAUSES);
  return make("dl", { class: "causes" }, ...rows.flatMap(([, name, rest]) => [make("dt", {}, name), make("dd", { class: "text" }, visibleText(rest))]));
}

// One line about a problem whose evidence is folded.
function summaryOf(problem) {
  const [wrong] = problem.exhibit?.kind === "register" ? operationsOf(problem.wrong) : [];
  return visibleText(wrong === undefined ? problem.text.split("\n")[0] : `not linearizable: ${sentence(operationItem(wrong))}`);
}

function showProblem(problem, finding) {
  const figure = FIGURES[problem.exhibit?.kind]?.(problem.exhibit, problem) ?? [];
  // The heading of a finding has its first line already.
  const isTold = problem.exhibit?.kind === "expectation" || (finding.problems.length === 1 && problem.text === finding.headline);
  const parts = figure.length > 0 || isTold ? figure : [textBlock(problem.text)], causes = causesOf(problem, finding);
  // A cycle is long, and would push the faults out of view.
  return problem.exhibit?.kind === "cycle" ? [causes, ...parts, setupOfRun()] : [...parts, causes];
}

// A part that is made when it is opened: a run may have many findings, and each problem visits all faults.
function folded(summary, content) {
  const element = make("details", {}, make("summary", { class: "text" }, summary));
  element.addEventListener("toggle", () => element.append(...content()), { once: true });
  return element;
}

function showFinding(finding) {
  const main = finding.problems[finding.main];
  const isNew = (problem, index, all) => problem.text !== main.text && all.findIndex(({ text }) => text === problem.text) === index;
  const others = finding.problems.filter(isNew);
  const parts = others.map((problem) => folded(summaryOf(problem), () => showProblem(problem, finding)));
  const text = finding.text === main.text ? [] : [folded("Full failure message", () => [textBlock(finding.text)])];
  const sentences = finding.explanation.map((line) => make("li", { class: "text" }, visibleText(line)));
  const explanation = sentences.length === 0 ? [] : [make("ul", { class: "explanation" }, ...sentences)];
  // A figure shows more than sentences do, but the links of an expectation only add to them.
  const hasFigure = ["register", "elements", "cycle"].includes(main.exhibit?.kind), problem = showProblem(main, finding);
  const difference = finding.read === null ? [] : differenceFigure(run.reads[finding.read]);
  return [...difference, ...(hasFigure ? [...problem, ...explanation] : [...explanation, ...problem]), ...parts, ...text];
}

function showEvidence() {
  const [first, ...others] = run.findings, section = byId("evidence");
  const where = ({ line }) => (line === null ? "The run could not continue" : `Line ${line} of the script failed`);
  if (first) section.append(make("h2", {}, where(first)), ...showFinding(first));
  for (const finding of others.slice(0, MOST_FINDINGS)) {
    const go = make("button", { type: "button", class: "link", onclick: () => goToFinding(finding) }, where(finding));
    section.append(folded(visibleText(`✗ ${finding.headline}`), () => [go, ...showFinding(finding)]));
  }
  if (others.length > MOST_FINDINGS) section.append(make("p", { class: "faint" }, `and ${counted(others.length - MOST_FINDINGS, "more failure")}`));
  const warnings = run.notes.flatMap(([event, , kind], place) => (kind === WARNING ? [itemOf(event, A_NOTE, place)] : []));
  const warning = (item) => make("p", {}, link(item, visibleText(sentence(item))));
  if (warnings.length > 0) {
    // A check that is undecided gives a warning, so warnings are the verdict of a run without findings.
    section.appendChild(folded(counted(warnings.length, "warning"), () => warnings.slice(0, MOST_FINDINGS).map(warning))).open = !first;
  }
  section.hidden = section.childElementCount === 0;
  if (first) byId("verdict").addEventListener("click", (event) => { event.preventDefault(); goToFinding(first); revealDiagram(); });
}
