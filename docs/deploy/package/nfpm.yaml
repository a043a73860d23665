# The .deb and .rpm packages. .ci/release fills dist/root with install.sh and sets the variables.
name: srsx
arch: ${PACKAGE_ARCH}
version: ${PACKAGE_VERSION}
version_schema: none
section: net
maintainer: The srsx authors
license: MIT
description: |
  clustered media proxy with built-in load balancing
  Relays RTMP, HTTP-FLV, HTTP-TS, HLS, WebRTC and SRT between clients and
  SRS or other origins.
contents:
  - {src: dist/root/usr, dst: /usr}
  - {src: dist/root/etc/srsx/srsx.yaml, dst: /etc/srsx/srsx.yaml, type: config|noreplace, packager: deb}
  # rpm resets the permissions on each upgrade.
  - src: dist/root/etc/srsx/srsx.yaml
    dst: /etc/srsx/srsx.yaml
    type: config|noreplace
    packager: rpm
    file_info: {mode: 0640, group: srsx}
  # Debian's zsh does not look in /usr/share/zsh/site-functions.
  - {src: ../site-functions/_srsx, dst: /usr/share/zsh/vendor-completions/_srsx, type: symlink, packager: deb}
  - {src: LICENSE, dst: /usr/share/doc/srsx/copyright, file_info: {mode: 0644}}
scripts:
  preinstall: docs/deploy/package/preinstall.sh
  postinstall: docs/deploy/package/postinstall.sh
  preremove: docs/deploy/package/preremove.sh
  postremove: docs/deploy/package/postremove.sh
overrides:
  deb:
    depends: [passwd]
  rpm:
    depends: [/usr/sbin/useradd]
rpm:
  buildhost: localhost # for a reproducible build
