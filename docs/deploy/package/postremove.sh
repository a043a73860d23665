#!/bin/sh
# Only dpkg's purge deletes the data. The user stays, because it may own other files.
set -e

if [ "$1" = purge ] && [ -d /var/lib/srsx ]; then
    find /var/lib/srsx/ -xdev -mindepth 1 -delete
    rmdir /var/lib/srsx 2>/dev/null || true # it may be a mount point
fi
if [ -d /run/systemd/system ]; then
    systemctl daemon-reload
fi
