#!/bin/sh
# Installs srsx from a release archive, or from a checkout after "make build".
#
#   PREFIX      default /usr/local
#   SYSCONFDIR  default /etc if PREFIX is /usr or /usr/local, else PREFIX/etc
#   DESTDIR     staging directory for packagers; nothing outside it is changed
set -eu
umask 022

here=$(cd "$(dirname "$0")" && pwd)
if [ -f "$here/srsx" ]; then
    root=$here bin=$here deploy=$here completion=$here
else
    root=$here/../../..
    bin=$root/bin deploy=$here/.. completion=$root/cmd/srsx/completion
fi

prefix=${PREFIX:-/usr/local}
prefix=${prefix%/}
case $prefix in
/usr | /usr/local) system=yes etc=/etc ;;
/* | "") system='' etc=$prefix/etc ;;
*) echo "PREFIX must be an absolute path, not $prefix" >&2 && exit 2 ;;
esac
config=${SYSCONFDIR:-$etc}/srsx/srsx.yaml
dest=${DESTDIR:-}
# Only a system-wide installation on Linux sets up the user and the service.
[ -z "$dest" ] && [ "$(uname)" = Linux ] && [ "$(id -u)" = 0 ] || system=''

# put MODE PATH writes its input to PATH. The rename leaves a running binary intact.
put() {
    mkdir -p "$(dirname "$dest$2")"
    cat >"$dest$2.new"
    chmod "$1" "$dest$2.new"
    mv -f "$dest$2.new" "$dest$2"
    echo "installed $dest$2"
}

[ -z "$system" ] || sh "$here/preinstall.sh"
put 755 "$prefix/bin/srsx" <"$bin/srsx"
put 644 "$prefix/share/man/man1/srsx.1" <"$deploy/srsx.1"
put 644 "$prefix/share/bash-completion/completions/srsx" <"$completion/srsx.bash"
put 644 "$prefix/share/zsh/site-functions/_srsx" <"$completion/srsx.zsh"
put 644 "$prefix/share/fish/vendor_completions.d/srsx.fish" <"$completion/srsx.fish"
sh "$here/manual.sh" "$root" "$dest$prefix/share/doc/srsx"
echo "installed the manual; start at $dest$prefix/share/doc/srsx/docs/README.md"
# The guides use these files, and small systems leave out share/doc.
for file in deploy/srs.conf deploy/mediamtx.yml deploy/origin.nft register-origin.sh; do
    put 644 "$prefix/share/srsx/${file##*/}" <"$root/docs/$file"
done
[ -e "$dest$config" ] || put 644 "$config" <"$deploy/srsx.yaml"

[ -n "$dest" ] || [ "$(uname)" = Linux ] || exit 0
# An installed service has a fixed user, so that keys and certificates can belong to it.
sed -e "s|/usr/bin/srsx|\"$prefix/bin/srsx\"|" -e "s|/etc/srsx/srsx.yaml|\"$config\"|" \
    -e 's|^DynamicUser=yes|User=srsx|' "$deploy/srsx.service" | put 644 "$prefix/lib/systemd/system/srsx.service"
echo 'u srsx - "srsx media proxy" /var/lib/srsx' | put 644 "$prefix/lib/sysusers.d/srsx.conf"
[ -z "$system" ] || sh "$here/postinstall.sh"
