#!/usr/bin/env bash
# Checks the JavaScript of the console and the player with ESLint, then its JSDoc types with tsc.
# Checks the OpenAPI file with the default rules of Redocly, and fails at their warnings too.
set -euo pipefail
cd "$(dirname "$0")/../../.."

test/tools/js/install.sh
export NODE_PATH=$PWD/.tools/js/node_modules # for what the ESLint configuration requires
"$NODE_PATH/.bin/eslint" --config test/tools/js/eslint.config.cjs --max-warnings 0 proxy/web/console/files proxy/web/player/files
"$NODE_PATH/.bin/tsc" --project test/tools/js

export REDOCLY_TELEMETRY=off REDOCLY_SUPPRESS_UPDATE_NOTICE=true # so that it needs no network
"$NODE_PATH/.bin/redocly" lint --extends recommended-strict proxy/admin/openapi.json
