#!/bin/sh
# Creates the user and group srsx.
set -e

# A running unit with DynamicUser=yes holds the name only until it stops.
if getent passwd srsx | grep -q ':Dynamic User:'; then
    echo "srsx runs under a dynamic user: run 'systemctl stop srsx' and install again" >&2
    exit 1
fi
getent group srsx >/dev/null || groupadd --system srsx
getent passwd srsx >/dev/null ||
    useradd --system --gid srsx --home-dir /var/lib/srsx --shell /usr/sbin/nologin --comment 'srsx media proxy' srsx
