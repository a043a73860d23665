#!/usr/bin/env bash
# Installs ESLint, TypeScript, Redocly, axe-core and Shaka Player into .tools/js, in the versions of the lock file.
# Safe to run again, and quick when the versions have not changed.
set -euo pipefail

here=$(cd "$(dirname "$0")" && pwd)
target=$here/../../../.tools/js
# npm ci deletes node_modules first, so a failed installation leaves no stamp.
stamp=$target/node_modules/.installed

cat "$here"/package{,-lock}.json | cmp -s - "$stamp" && exit
if ! command -v npm >/dev/null; then
    echo "npm is missing: install Node.js 26 or later" >&2
    exit 1
fi
echo "installing ESLint, TypeScript, Redocly, axe-core and Shaka Player"
mkdir -p "$target"
cp "$here"/package{,-lock}.json "$target"
cd "$target"
"$here/../again.sh" npm ci --engine-strict --include=dev --ignore-scripts --no-audit --no-fund
cat package{,-lock}.json >"$stamp"
