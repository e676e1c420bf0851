// Checks `master schema` with the YAML loader and the validator that editors use.
// Usage: node .ci/schema.cjs MASTER
const assert = require('node:assert');
const { execFileSync, spawnSync } = require('node:child_process');
const fs = require('node:fs');
const Ajv = require('ajv');
const yaml = require('yaml');

// It is indented with no-break spaces on purpose. `master` reads them as spaces, but YAML does not.
const PASTED = 'scripts/yaml/text-from-a-web-page-is-read-as-it-was-typed.yaml';
const RUN = 'run: {command: serve, network: ip}';
// Steps after which `old` names servers.
const NAMING = [
  'let: old = s1',
  'repeat: {times: 2, steps: [let: old = s1]}',
  'include: setup.yaml',
  `${RUN}, cluster: {service: old, servers: 2}`,
  `${RUN}, cluster: service=old servers=2`,
  `${RUN}, cluster: [service=old, servers=2]`,
];
const MISSPELLED = [
  'heel', 'crsh: s1', 'crahs: s1', 'crassh: s1', 'Crash: s1', 'wiat: 1s', 'expext: alive s1', 'killserver: 1',
  'putt: [c1, a, 1]', 'put: {clint: c1}', 'cluster: {servise: db}', 'par: [restrat: s1]', 'fails: {gte: c1 a}',
  'repeat: {times: 2, steps: [isolat: s1]}', 'repeat: {count: 2, steps: [heal]}',
];

const master = process.argv[2];
const validate = new Ajv().compile(JSON.parse(execFileSync(master, ['schema'])));
const files = (...patterns) => execFileSync('git', ['ls-files', ...patterns], { encoding: 'utf8' }).trim().split('\n');
const counts = { written: 0, converted: 0, naming: 0, misspelled: 0 };

function check(kind, name, text = name) {
  counts[kind] += 1;
  const isValid = validate(yaml.parse(text));
  if (isValid === (kind === 'misspelled')) {
    console.error(isValid ? `accepted: ${name}` : `rejected: ${name} at ${validate.errors[0].instancePath}`);
    process.exitCode = 1;
  }
}

// The files that end in .yml configure other programs.
for (const path of files('*.yaml')) {
  const text = fs.readFileSync(path, 'utf8');
  if (path === PASTED) assert.throws(() => yaml.parse(text));
  check('written', path, path === PASTED ? text.replaceAll('\u00a0', ' ') : text);
}
// The line scripts use many more commands. Some of these files are no scripts, or only parts of one.
for (const path of files('scripts/*.txt', 'examples/*.txt', ':!*/snapshots/*')) {
  const { status, stdout } = spawnSync(master, ['fmt', '--to', 'yaml', path], { encoding: 'utf8' });
  if (status === 0) check('converted', path, stdout);
}
for (const start of NAMING) check('naming', `steps: [${start}, old: print kv, crash: old]`);
for (const start of ['heal', ...NAMING]) {
  for (const step of MISSPELLED) check('misspelled', `steps: [${start}, ${step}]`);
}
for (const text of ['step: [heal]', 'steps: [old: print kv]', 'network: [dealy: s1 s2 1s]']) check('misspelled', text);
console.log(counts);
assert(Object.values(counts).every((count) => count > 0));
