#!/bin/sh
# The first process of a test's machine: boot.sh NAME CHECKOUT SRSX
# It makes the system's folders private, and installs srsx as a package does.
set -eu
name=$1 checkout=$2 srsx=$3
[ $$ = 1 ] || { echo "boot.sh needs namespaces of its own" >&2 && exit 1; }

mount -t tmpfs tmpfs /run
touch /run/hosts
mount --bind /etc/hosts /run/hosts
for d in etc usr var/lib; do
    mkdir -p /run/upper/$d /run/scratch/$d
    mount -t overlay overlay -o lowerdir=/$d,upperdir=/run/upper/$d,workdir=/run/scratch/$d /$d
done
mount --bind /run/hosts /etc/hosts
chmod 644 /etc/hosts # the test's file, which the service must read too
hostname "$name"
rm -rf /etc/srsx /var/lib/srsx /usr/local/bin/srsx

# An archive with the binary under test. It leaves out the pages, which are slow to install.
mkdir -p /run/archive/docs/deploy
cd "$checkout/docs"
cp deploy/package/*.sh deploy/srsx.* ../cmd/srsx/completion/srsx.* /run/archive
cp --parents deploy/srs.conf deploy/mediamtx.yml deploy/origin.nft register-origin.sh /run/archive/docs
ln -s "$srsx" /run/archive/srsx
PREFIX=/usr sh /run/archive/install.sh >/dev/null

touch /run/journal
echo booted
tail -f /run/journal &
wait
