#!/bin/sh
# Logs to a file, because the successor of a hot restart outlives the pipe to the test.
exec "$PEER_BINARY" "$@" >>"$PEER_LOG" 2>&1
