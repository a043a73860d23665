#!/bin/sh
# Runs after an installation or an upgrade by dpkg, rpm or install.sh.
set -e

# Only on the first installation, so that an upgrade keeps the operator's permissions.
if [ ! -e /var/lib/srsx ]; then
    install -d -o srsx -g srsx -m 700 /var/lib/srsx
    if [ -f /etc/srsx/srsx.yaml ]; then # it may hold secrets
        chgrp srsx /etc/srsx/srsx.yaml
        chmod 640 /etc/srsx/srsx.yaml
    fi
fi

if [ -d /run/systemd/system ]; then
    systemctl daemon-reload
    pid=$(systemctl show --property MainPID --value srsx)
    if [ "${pid:-0}" -gt 0 ] && kill -USR2 "$pid"; then
        echo "srsx is switching to the new binary; open sessions continue. See: journalctl -u srsx"
        exit 0
    fi
fi

cat <<TEXT
srsx is installed. Its configuration is /etc/srsx/srsx.yaml.
  try it with a test clip   srsx demo
  or start the service      systemctl enable --now srsx
  then open                 http://127.0.0.1:18080/ (player), http://127.0.0.1:12025/ (console)
  the manual starts at      /usr/share/doc/srsx/docs/README.md (from an archive: /usr/local/share/doc)
TEXT
