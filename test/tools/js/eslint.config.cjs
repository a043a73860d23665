// Paths are relative to the repository's root. This file is CommonJS, because only require reads NODE_PATH.
const js = require('@eslint/js');
const globals = require('globals');

module.exports = [
  { ignores: ['proxy/web/player/files/hls.min.js', 'proxy/web/player/files/mpegts.js'] }, // vendored
  js.configs.recommended,
  { languageOptions: { ecmaVersion: 2022, globals: { ...globals.browser, Hls: 'readonly', mpegts: 'readonly' } } },
];
