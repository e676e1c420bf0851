
// ---- Transactions in words ------------------------------------------------------------------------------------------------
// The JSON of a transaction does not show which number is a key, so labels say `read k2=[1,2], append 6 to k0`.

/* global BRIEF, OPERATION, run, valuesOf */
/* exported contentOf, stepsInWords, stepsOfOperation */

// The steps of a transaction in a JSON text. Tokens stay as they are written: a parser would round large numbers.
function stepsIn(json) {
  const steps = json.matchAll(/\[\s*"(r|w|append)",\s*("[^"]*"|[^,]+),\s*(\[[^\]]*\]|[^\]]*)\s*\]/g);
  return Array.from(steps, ([, name, key, value]) => ({ name, key, value: value.replaceAll(" ", ""), access: name === "r" ? "r" : "w" }));
}

// A request has `null` in place of each value that it reads.
const asRequest = (steps) => steps.map((step) => (step.name === "r" ? { ...step, value: undefined } : step));

// The steps of an operation, with the values that it read if it has an answer. Empty if it is no transaction.
function stepsOfOperation(place) {
  const operation = run.operations[place];
  if (!operation?.[OPERATION].startsWith("txn ")) return [];
  return operation[BRIEF].startsWith("[[") ? stepsIn(operation[BRIEF]) : asRequest(stepsIn(operation[OPERATION]));
}

function stepsInWords(steps) {
  const inWords = ({ name, key, value }) => {
    if (name === "append") return `append ${value} to k${key}`;
    return `${name === "r" ? "read" : "write"} k${key}${value === undefined ? "" : `=${value}`}`;
  };
  return steps.map(inWords).join(", ");
}

// What a message of a type says, after a blank, in about `most` characters. A transaction is cut between its steps.
function contentOf(type, body, most) {
  const steps = type === "txn" ? asRequest(stepsIn(body)) : type === "txn_ok" ? stepsIn(body) : [];
  if (steps.length === 0) return valuesOf(body, most);
  let count = 1;
  while (count < steps.length && stepsInWords(steps.slice(0, count + 1)).length <= most) count++;
  return ` ${stepsInWords(steps.slice(0, count))}${count < steps.length ? ", …" : ""}`;
}
