#!/usr/bin/env bash
# Runs a download command with a timeout and retries. go gives up when a server
# disconnects, and waits forever when one stalls. Finished downloads stay cached.
#
#   test/tools/again.sh COMMAND...
set -u
trap 'exit 130' INT
limit=$(command -v timeout) && limit+=' --foreground 15m' # some systems have none
for pause in 5 20 60; do
    $limit "$@" && exit
    echo "again in $pause s: $*" >&2
    sleep "$pause"
done
exec $limit "$@"
