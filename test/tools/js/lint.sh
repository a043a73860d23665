#!/usr/bin/env bash
# Checks the JavaScript of the console and the player with ESLint, then its JSDoc types with tsc.
set -euo pipefail
cd "$(dirname "$0")/../../.."

test/tools/js/install.sh
export NODE_PATH=$PWD/.tools/js/node_modules # for what the ESLint configuration requires
"$NODE_PATH/.bin/eslint" --config test/tools/js/eslint.config.cjs --max-warnings 0 proxy/web/console/files proxy/web/player/files
"$NODE_PATH/.bin/tsc" --project test/tools/js
