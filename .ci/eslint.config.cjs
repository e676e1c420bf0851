// The JavaScript here runs either in Node.js (nodes and the shim) or in a browser (HTML reports and their tests).
const { builtinRules } = require('eslint/use-at-your-own-risk');
const globals = require('globals');

// These are the rules of @eslint/js, which conda-forge's eslint lacks.
const recommended = [...builtinRules].filter(([, rule]) => rule.meta.docs.recommended).map(([name]) => [name, 'error']);
if (recommended.length === 0) throw new Error('this version of eslint marks no rule as recommended');

module.exports = [
  { rules: Object.fromEntries(recommended) },
  { languageOptions: { globals: { ...globals.browser, ...globals.node } } },
  // The parts of the HTML report are joined into one script, and share its scope.
  { files: ['crates/main/diagram/src/page/*.js'], languageOptions: { sourceType: 'script' } },
];
