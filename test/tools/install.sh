#!/usr/bin/env bash
# Installs the programs that the tests use: origins, encoders, players and a
# browser. Safe to run again, and quick when nothing is missing.
# Debian packages are installed system-wide (as root or with sudo), Go programs,
# MediaMTX, Valkey, Helm and actionlint into .tools/bin, the checkers of JavaScript into .tools/js.
# Also downloads the Go modules of srsx and its tests. Node.js must be there already, because Debian's is too old.
set -euo pipefail

root=$(cd "$(dirname "$0")/../.." && pwd)
tools=$root/.tools/bin
again=$root/test/tools/again.sh

# Each line names a file to check for, then the package that provides it.
# dri is software OpenGL, without which OBS does not start under Xvfb.
parts='
/usr/bin/ffmpeg                      ffmpeg
/usr/bin/srt-live-transmit           srt-tools
/usr/bin/redis-server                redis-server
/usr/sbin/nginx                      nginx
/usr/lib/nginx/modules/ngx_rtmp_module.so libnginx-mod-rtmp
/usr/lib/nginx/modules/ngx_stream_module.so libnginx-mod-stream
/usr/sbin/haproxy                    haproxy
/usr/sbin/keepalived                 keepalived
/usr/bin/strace                      strace
/usr/sbin/nft                        nftables
/sbin/ip                             iproute2
/bin/ping                            iputils-ping
/usr/bin/chromium                    chromium
/usr/bin/curl                        curl
/usr/bin/patch                       patch
/usr/bin/php                         php-cli
/usr/bin/python3                     python3
/usr/bin/promtool                    prometheus
/usr/bin/pgrep                       procps
/usr/bin/buildah                     buildah
/usr/bin/systemd-analyze             systemd
/usr/bin/rpm                         rpm
/usr/bin/obs                         obs-studio
/usr/bin/Xvfb                        xvfb
/usr/lib/*/libvlc.so.5               libvlc5
/usr/lib/*/vlc/plugins/demux/libadaptive_plugin.so vlc-plugin-base
/usr/lib/*/dri/swrast_dri.so         libgl1-mesa-dri
/usr/bin/gst-launch-1.0              gstreamer1.0-tools
/usr/lib/*/gstreamer-1.0/libgstvideotestsrc.so gstreamer1.0-plugins-base
/usr/lib/*/gstreamer-1.0/libgstflv.so          gstreamer1.0-plugins-good
/usr/lib/*/gstreamer-1.0/libgstrtmp2.so        gstreamer1.0-plugins-bad
/usr/lib/*/gstreamer-1.0/libgstx264.so         gstreamer1.0-plugins-ugly
/usr/lib/*/gstreamer-1.0/libgstlibav.so        gstreamer1.0-libav
/usr/lib/*/gstreamer-1.0/libgstrtspclientsink.so gstreamer1.0-rtsp
/usr/lib/*/girepository-1.0/GstRtspServer-1.0.typelib gir1.2-gst-rtsp-server-1.0
/usr/lib/python3/dist-packages/gi/__init__.py         python3-gi
'

missing_packages() {
    local file package
    while read -r file package; do
        [[ -n $file ]] || continue
        # The pattern may hold a * for the architecture's folder.
        compgen -G "$file" >/dev/null || echo "$package"
    done <<<"$parts"
}

sudo=()
((EUID == 0)) || sudo=(sudo)
# RUNLEVEL=1: nginx and redis must not start as services; the tests run their own.
apt=("${sudo[@]}" env DEBIAN_FRONTEND=noninteractive RUNLEVEL=1 apt-get
    -o DPkg::Lock::Timeout=600 -o Acquire::Retries=3 -qq)

update_lists() {
    # By default, apt-get update succeeds even if some lists fail to download.
    "$again" "${apt[@]}" -o APT::Update::Error-Mode=any update || echo "some lists of packages are old" >&2
}

install_packages() {
    local missing
    mapfile -t missing < <(missing_packages)
    ((${#missing[@]})) || return 0
    echo "missing: ${missing[*]}"
    if ((EUID != 0)) && ! command -v sudo >/dev/null; then
        echo "run as root or install sudo, or install by hand: ${missing[*]}" >&2
        exit 1
    fi
    update_lists
    "$again" "${apt[@]}" install -y --no-install-recommends --download-only "${missing[@]}"
    "${apt[@]}" install -y --no-install-recommends "${missing[@]}"
    mapfile -t missing < <(missing_packages)
    if ((${#missing[@]})); then
        echo "still missing after the installation: ${missing[*]}" >&2
        exit 1
    fi
}

# build FOLDER PACKAGE builds a program from a module of its own, so that none of
# its requirements enter ours.
build() {
    local module=$root/test/tools/$1 program=$tools/${2##*/}
    [[ -x $program && $program -nt $module/go.mod ]] && return
    "$again" go -C "$module" mod download
    echo "building ${2##*/}"
    mkdir -p "$tools"
    (cd "$module" && CGO_ENABLED=0 go build -o "$program" "$2")
    touch "$program"
}

# install_optional PROGRAM [PACKAGE] installs a program from conda-forge, because
# Debian has none. The tests that use the program say so if it is missing.
install_optional() {
    local prefix=$root/.tools/$1
    [[ ! -x $tools/$1 ]] || return 0
    if ! command -v micromamba >/dev/null; then
        echo "going on without $1: micromamba is not installed" >&2
        return 0
    fi
    echo "installing $1"
    rm -rf "$prefix" # what a failed installation has left
    if ! micromamba create -q -y -p "$prefix" -c conda-forge "${2:-$1}"; then
        echo "going on without $1: micromamba could not install it" >&2
        return 0
    fi
    mkdir -p "$tools"
    ln -sf "../$1/bin/$1" "$tools/$1"
}

"$again" go -C "$root" mod download
"$again" go -C "$root" list -test all >/dev/null # go mod tidy needs these too
"$again" go -C "$root/test/deploy" mod download
install_packages
install_optional mediamtx
install_optional valkey-server
install_optional helm kubernetes-helm
install_optional actionlint
"$root/test/tools/js/install.sh"
build lal github.com/q191201771/lal/app/lalserver
build pebble github.com/letsencrypt/pebble/v2/cmd/pebble
build pebble github.com/letsencrypt/pebble/v2/cmd/pebble-challtestsrv
echo "all parts of the tests are installed"
