#!/usr/bin/env bash
# Runs go build with these arguments, and reports its progress every few seconds.
set -euo pipefail

go build -v "$@" 2>&1 | {
    count=0 reported=0
    while IFS= read -r line; do
        if [[ $line == *[[:space:]]* ]]; then # a download or an error
            echo "$line" >&2
        elif ((++count && SECONDS >= reported + 3)); then
            reported=$SECONDS
            echo "  $SECONDS s, $count packages: compiling $line"
        fi
    done
}
