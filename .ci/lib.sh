# Shared by .ci/run and .ci/soak. Each defines step_NAME functions and then calls main.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

export CI=true HOME="${HOME:-/root}" PATH="$PATH:/usr/local/go/bin"
export CGO_ENABLED=0 DEBIAN_FRONTEND=noninteractive
exec </dev/null

# Tests that need an S3 server fail instead of skipping if step_tools has not installed one.
readonly seaweedfs="${XDG_CACHE_HOME:-$HOME/.cache}/lockstep-ci/seaweedfs"
export PATH="$PATH:$seaweedfs/bin" LOCKSTEP_REQUIRE_S3=1

tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT

# need_debian PACKAGE CHECK... installs a Debian package unless the command CHECK succeeds.
need_debian() {
  local package=$1
  shift
  "$@" >/dev/null 2>&1 && return
  if [ "$(id -u)" -ne 0 ] || ! command -v apt-get >/dev/null; then
    echo "$package is missing; install it, or run this script as root on Debian" >&2
    return 1
  fi
  [ -e "$tmp/updated" ] || { apt-get update -q && touch "$tmp/updated"; }
  apt-get install -q -y --no-install-recommends "$package"
}

# need_promtool installs promtool. Before Debian 13 it is part of the prometheus package, which
# would start a server, so only the one program is extracted.
need_promtool() {
  need_debian promtool command -v promtool && return
  [ -e "$tmp/updated" ] || return 1
  (cd "$tmp" && apt-get download -q prometheus && dpkg-deb -x prometheus_*.deb prometheus &&
    install prometheus/usr/bin/promtool /usr/local/bin/)
}

# need_seaweedfs installs the S3 server for the tests. Debian does not package it.
need_seaweedfs() {
  command -v weed >/dev/null && return
  if ! command -v micromamba >/dev/null; then
    echo "SeaweedFS is missing; put its program weed on PATH, or install micromamba so that this script can install it" >&2
    return 1
  fi
  rm -rf "$seaweedfs" # left by an interrupted installation
  micromamba create -y -p "$seaweedfs" -c conda-forge seaweedfs
}

step_tools() {
  go version
  need_debian ca-certificates test -s /etc/ssl/certs/ca-certificates.crt
  need_debian git command -v git
  # The race detector needs cgo.
  need_debian gcc command -v gcc
  need_debian libc6-dev test -e /usr/include/stdlib.h
  need_debian chromium command -v chromium
  need_seaweedfs
  # Tests that need these skip with a message if they are missing.
  need_debian strace command -v strace || true
  need_debian e2fsprogs test -x /sbin/mkfs.ext4 || true
  need_debian xfsprogs test -x /sbin/mkfs.xfs || true
  need_debian btrfs-progs command -v mkfs.btrfs || true
  need_debian exfatprogs command -v mkfs.exfat || true
  need_debian exfat-fuse command -v mount.exfat-fuse || true
  need_debian ntfs-3g command -v ntfs-3g || true
  need_debian bindfs command -v bindfs || true
  need_debian sshfs command -v sshfs || true
  need_debian openssh-sftp-server test -x /usr/lib/openssh/sftp-server || true
  need_debian nftables command -v nft || true
  need_debian iproute2 command -v ip || true
  need_debian sqlite3 command -v sqlite3 || true
  need_debian vim command -v vim || true
  need_debian emacs-nox command -v emacs || true
  need_debian rsync command -v rsync || true
  need_debian acl command -v setfacl || true
  need_debian systemd command -v systemd-analyze || true
  need_debian dbus test -e /lib/systemd/system/dbus.service || true
  need_debian rpm command -v rpm || true
  need_debian man-db command -v man || true
  need_debian wine64 test -x /usr/lib/wine/wine64 || true
  need_promtool || true
  go mod download
  go mod verify
}

# race_test ARGS... runs go test with the race detector, without its one-second sleep at exit.
race_test() { GORACE=atexit_sleep_ms=0 CGO_ENABLED=1 go test -race -vet=off -timeout 20m "$@"; }

# main [STEP...] runs the given steps, or all of $STEPS, and stops at the first failure.
main() {
  local step
  for step in ${*:-$STEPS}; do
    if ! declare -F "step_$step" >/dev/null; then
      echo "usage: $0 [STEP...], where the steps are: $STEPS" >&2
      exit 2
    fi
    echo "== $step (at $SECONDS s) =="
    "step_$step"
  done
}
