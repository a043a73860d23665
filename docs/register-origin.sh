#!/bin/sh
# Registers a media server that cannot do it itself, for as long as it runs on
# this host. Nothing is sent while the process is not there, so that srsx sees
# it die; a restarted process is a new run, whose streams are placed again.
#
#   PROCESS=nginx IP=10.0.0.5 RTMP=1935 HTTP=8080 PEER=http://10.0.0.1:12025 TOKEN=... sh register-origin.sh
#
# Whoever reaches that server can play and publish without a key, so first load origin.nft on this host.
set -eu
: "${PEER:=http://127.0.0.1:12025}" # any peer's system API
: "${TOKEN:=}"                      # -register-token of the peer; not needed on its own host
: "${ID:=$(hostname)}"              # server id: unique among the origins, kept for ever
: "${PROCESS:?name of the process, such as nginx}"
: "${IP:?address at which peers reach this host}"
: "${RTMP:=1935}"
: "${HTTP:=}" # port of HTTP-FLV and HLS; empty: none
: "${INTERVAL:=9}"

while :; do
    # The process may end at any time, between two of these lines as well.
    if pid=$(pgrep -o -x "$PROCESS") && stat=$(cat "/proc/$pid/stat" 2>/dev/null); then
        # A pid alone may repeat, in a container it always does: the start time
        # of the process (field 22 of its stat, behind the name) tells runs apart.
        began=$(echo "${stat##*) }" | cut -d ' ' -f 20)
        http=${HTTP:+",\"http\":[\"$HTTP\"]"}
        curl -sS -m 5 -o /dev/null -f -H 'Content-Type: application/json' \
            -d "{\"ip\":\"$IP\",\"server\":\"$ID\",\"service\":\"$began\",\"pid\":\"$pid\",\"rtmp\":[\"$RTMP\"]$http}" \
            "$PEER/api/v1/srs/register${TOKEN:+/$TOKEN}" || true # the next one may come through
    fi
    sleep "$INTERVAL"
done
