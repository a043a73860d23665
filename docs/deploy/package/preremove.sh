#!/bin/sh
# Stops the service before a removal, but not before an upgrade.
set -e

case $1 in
remove | 0) # dpkg passes a word, rpm the number of versions that stay installed
    if [ -d /run/systemd/system ]; then
        systemctl disable --now srsx || true
    fi
    ;;
esac
