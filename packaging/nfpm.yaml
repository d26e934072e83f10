# Used by packaging/build. Sources are relative to the unpacked archive of one target.
name: lockstep
version: ${VERSION}
arch: ${ARCH}
section: net
priority: optional
maintainer: The Lockstep maintainers
license: Apache-2.0
description: |-
  File synchronization with versioned history
  Lockstep syncs folders between your machines and keeps their history.
  It needs no account or third-party server.
# fuse3 is for `lockstep mount`. The others make previews of photos and videos.
overrides:
  deb:
    recommends: [fuse3, libvips-tools, ffmpeg]
  rpm:
    recommends: [fuse3, vips-tools, vips-heif, /usr/bin/ffmpeg] # Several packages provide that file.
rpm:
  buildhost: localhost

scripts:
  postinstall: ../postinstall.sh
  preremove: ../preremove.sh
  postremove: ../postremove.sh

contents:
  - {src: lockstep, dst: /usr/bin/lockstep}
  - {src: ../systemd/lockstep.service, dst: /usr/lib/systemd/user/}
  - {src: ../systemd/lockstep@.service, dst: /usr/lib/systemd/system/}
  - {src: ../systemd/lockstep-relay.service, dst: /usr/lib/systemd/system/}
  - {src: ../share, dst: /usr/share} # for the desktop; a trailing slash would flatten the tree
  - {src: man/*.1.gz, dst: /usr/share/man/man1/}
  - {src: completions/lockstep.bash, dst: /usr/share/bash-completion/completions/lockstep}
  - {src: completions/lockstep.fish, dst: /usr/share/fish/vendor_completions.d/}
  - {src: completions/_lockstep, dst: /usr/share/zsh/vendor-completions/, packager: deb}
  - {src: completions/_lockstep, dst: /usr/share/zsh/site-functions/, packager: rpm}
  - {type: dir, dst: /usr/share/lockstep}
  - {src: lockstep.rules.yml, dst: /usr/share/lockstep/}
  - {type: dir, dst: /usr/share/doc/lockstep}
  - {src: "*.md", dst: /usr/share/doc/lockstep/}
  - {src: THIRD_PARTY_LICENSES, dst: /usr/share/doc/lockstep/}
  - {src: LICENSE, dst: /usr/share/doc/lockstep/copyright, packager: deb}
  - {type: dir, dst: /usr/share/licenses/lockstep, packager: rpm}
  - {type: license, src: LICENSE, dst: /usr/share/licenses/lockstep/LICENSE, packager: rpm}
