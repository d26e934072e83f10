# Shared by .ci/run and .ci/soak. Each defines step_NAME functions and then calls main.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

export CI=true HOME="${HOME:-/root}" PATH="$PATH:/usr/local/go/bin"
export CGO_ENABLED=0 DEBIAN_FRONTEND=noninteractive
exec </dev/null

# Programs that Debian does not package are installed here.
readonly conda="${XDG_CACHE_HOME:-$HOME/.cache}/lockstep-ci"
export PATH="$PATH:$conda/weed/bin:$conda/syncthing/bin:$conda/rclone/bin:$conda/golangci-lint/bin:$conda/actionlint/bin"
export PATH="$conda/pebble/bin:$PATH:$conda/npm/bin"

# Tests that need an S3, SSH or ACME server, or Nextcloud's client, fail instead of skipping if none is installed.
export LOCKSTEP_REQUIRE_S3=1 LOCKSTEP_REQUIRE_SSHD=1 LOCKSTEP_REQUIRE_PEBBLE=1 LOCKSTEP_REQUIRE_NEXTCLOUD=1

readonly E2E=./internal/test/e2e

# The extended end-to-end tests that .ci/run runs. .ci/soak runs the others.
readonly GATE_TESTS=(
  TestBrowserFiles TestBrowserAttacks TestRemovedNodeLosesAccess
  TestKillLoop TestProposalIsAppliedOnceWhenTheLeaderDies TestLaggingNodePreservesLocalWrites
  TestQuorumLossAndReturn TestSyncWithoutQuorum TestBackupAndRestore TestUpAfterRestoredHome
  TestNextcloudClientSyncs TestBrowserGallery TestPeopleRandom
)

# The concurrent packages that .ci/run tests with the race detector. .ci/soak covers the others.
readonly GATE_RACE_PACKAGES=(
  ./daemon/network/... ./daemon/folder/push/{content,deleteguard,ingest} ./daemon/share/host ./daemon/share/protocol
  ./daemon/storage/keeper ./daemon/api/server ./watcher
)
# .ci/run tests these too, with race_test_virtual_time.
readonly GATE_VIRTUAL_TIME_PACKAGES=(./meta/raftnode)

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

# need_conda PROGRAM PACKAGE installs a package from conda-forge unless PROGRAM is on PATH.
need_conda() {
  local program=$1 package=$2
  command -v "$program" >/dev/null && return
  if ! command -v micromamba >/dev/null; then
    echo "$program is missing; put it on PATH, or install micromamba so that this script can install $package" >&2
    return 1
  fi
  rm -rf "${conda:?}/$program" # left by an interrupted installation
  micromamba create -q -y -p "$conda/$program" -c conda-forge "$package"
}

# need_promtool installs promtool. Before Debian 13 it is part of the prometheus package, which
# would start a server, so only the one program is extracted.
need_promtool() {
  need_debian promtool command -v promtool && return
  [ -e "$tmp/updated" ] || return 1
  (cd "$tmp" && apt-get download -q prometheus && dpkg-deb -x prometheus_*.deb prometheus &&
    install prometheus/usr/bin/promtool /usr/local/bin/)
}

# need_miniupnpd installs miniupnpd. Its package would start a service that answers on the real
# network, so only the one program is extracted. Its libraries are those of nftables.
need_miniupnpd() {
  command -v miniupnpd >/dev/null && return
  if [ "$(id -u)" -ne 0 ] || ! command -v apt-get >/dev/null; then
    echo "miniupnpd is missing; put it on PATH, or run this script as root on Debian" >&2
    return 1
  fi
  [ -e "$tmp/updated" ] || { apt-get update -q && touch "$tmp/updated"; }
  (cd "$tmp" && apt-get download -q miniupnpd-nftables && dpkg-deb -x miniupnpd-nftables_*.deb miniupnpd &&
    install miniupnpd/usr/sbin/miniupnpd /usr/local/bin/)
}

# need_sshd installs OpenSSH's server. Its package would start a service that answers on the real
# network, so only the programs are extracted. Apart from libwrap, its libraries are the client's.
need_sshd() {
  command -v sshd >/dev/null && return
  need_debian openssh-client command -v ssh
  need_debian libwrap0 false # This also checks for root, and updates the package lists.
  (
    cd "$tmp" && apt-get download -q openssh-server && dpkg-deb -x openssh-server_*.deb sshd || exit
    if [ -e sshd/usr/lib/openssh/sshd-session ]; then # Since Debian 13, it has several programs.
      need_debian libwtmpdb0 false
      install sshd/usr/lib/openssh/sshd-* /usr/lib/openssh/
    fi
    install sshd/usr/sbin/sshd /usr/local/bin/
  )
}

# need_nginx installs nginx. Its package would start a service that answers on the real network,
# so only the one program is extracted. Its libraries are part of the base system.
need_nginx() {
  command -v nginx >/dev/null && return
  need_debian zlib1g false || return # This checks for root, and updates the package lists.
  (cd "$tmp" && apt-get download -q nginx && dpkg-deb -x nginx_*.deb nginx &&
    install nginx/usr/sbin/nginx /usr/local/bin/)
}

# need_qemu installs the ARM emulators. Their package would register them with the kernel for the
# whole machine, so only the two programs are extracted.
need_qemu() {
  command -v qemu-arm-static >/dev/null && command -v qemu-aarch64-static >/dev/null && return
  if [ "$(id -u)" -ne 0 ] || ! command -v apt-get >/dev/null; then
    echo "qemu-user-static is missing; install it, or run this script as root on Debian" >&2
    return 1
  fi
  [ -e "$tmp/updated" ] || { apt-get update -q && touch "$tmp/updated"; }
  (
    cd "$tmp" && apt-get download -q qemu-user-static && dpkg-deb -x qemu-user-static_*.deb qemu || exit
    if [ -L qemu/usr/bin/qemu-arm-static ]; then # Since Debian 13, they are links into another package.
      apt-get download -q qemu-user && dpkg-deb -x qemu-user_*.deb qemu || exit
    fi
    install qemu/usr/bin/qemu-{arm,aarch64}-static /usr/local/bin/
  )
}

# need_pebble installs Let's Encrypt's test server. Debian 12's is too old for certificate profiles.
need_pebble() {
  [ -x "$conda/pebble/bin/pebble" ] && return
  GOBIN=$conda/pebble/bin go install github.com/letsencrypt/pebble/v2/cmd/pebble@v2.10.3
}

# need_test_tools installs what both scripts need.
need_test_tools() {
  go version
  need_debian ca-certificates test -s /etc/ssl/certs/ca-certificates.crt
  need_debian git command -v git
  # The race detector needs cgo.
  need_debian gcc command -v gcc
  need_debian libc6-dev test -e /usr/include/stdlib.h
  need_debian chromium command -v chromium
  need_debian libnss3-tools command -v certutil
  need_debian nextcloud-desktop-cmd command -v nextcloudcmd
  need_conda weed seaweedfs
  need_pebble
  # Tests that need these skip with a message if they are missing.
  need_debian nftables command -v nft || true
  need_debian iproute2 command -v ip || true
  need_debian sqlite3 command -v sqlite3 || true
  need_debian acl command -v setfacl || true
  need_debian e2fsprogs test -x /sbin/mkfs.ext4 || true
  need_debian man-db command -v man || true
  need_debian systemd command -v systemd-analyze || true
  need_debian libvips-tools command -v vips || true
  need_promtool || true
  go mod download
}

# any_of NAME... prints a pattern for go test that matches exactly these tests.
any_of() {
  local IFS='|'
  echo "^($*)\$"
}

# race_test ARGS... runs go test with the race detector, without its one-second sleep at exit.
race_test() { GORACE=atexit_sleep_ms=0 CGO_ENABLED=1 go test -race -vet=off -timeout 20m "$@"; }

# race_test_virtual_time PACKAGE... is race_test for packages that run many timers in synctest. It uses one CPU,
# because with Go 1.26 the detector can crash if such timers fire on two (golang/go#78156).
race_test_virtual_time() { race_test -cpu 1 -parallel 2 "$@"; }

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
  echo "== passed in $SECONDS s =="
}
