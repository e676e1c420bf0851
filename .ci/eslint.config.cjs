// The JavaScript here runs either in Node.js (nodes and the shim) or in a browser (HTML reports and their tests).
const js = require('@eslint/js');
const globals = require('globals');

module.exports = [
  js.configs.recommended,
  { languageOptions: { globals: { ...globals.browser, ...globals.node } } },
  // The parts of the HTML report are joined into one script, and share its scope.
  { files: ['crates/diagram/src/page/*.js'], languageOptions: { sourceType: 'script' } },
];
