# Shared by the scripts that run inside the container. They define ctl to run systemctl, and manage
# to run `lockstep service`. The exit code is written to /in/code and the output to /in/out.
set -Eeuo pipefail
trap 'echo "failed at line $LINENO: $BASH_COMMAND" >&2' ERR
trap 'code=$?; echo "$code" >/in/code; systemctl --no-block exit "$code"' EXIT

service=lockstep
step() { echo "== $*"; }
# until_ COMMAND...: retries COMMAND for up to a minute.
until_() {
  local end=$((SECONDS + 60))
  until "$@"; do
    if [ "$SECONDS" -gt "$end" ]; then
      echo "timed out: $*" >&2
      ctl status "$service" --no-pager >&2 || true
      exit 1
    fi
    sleep 0.05
  done
}
show() { ctl show "$service" -p "$1" --value; }
is() { [ "$(show "$1")" = "$2" ]; }
expect() { is "$1" "$2" || { echo "$1 is $(show "$1"), want $2" >&2; exit 1; }; }
state() { { manage status --json 2>/dev/null || true; } | grep "\"state\":\"$1\"" >/dev/null; }
must_fail() { if "$@" 2>/dev/null; then echo "unexpected success: $*" >&2; exit 1; fi; } # set -e ignores commands negated with !
restarted() { ! is MainPID "$1" && is ActiveState active; } # a process other than $1 is ready

echo 'anna:x:61234:61234::/home/anna:/bin/sh' >>/etc/passwd
echo 'anna:x:61234:' >>/etc/group

# Anna's user manager.
cat >/etc/systemd/system/manager.service <<'UNIT'
[Unit]
DefaultDependencies=no
[Service]
Type=notify
User=anna
Delegate=yes
KillMode=mixed
Environment=XDG_RUNTIME_DIR=/run/user/61234
ExecStart=/lib/systemd/systemd --user --log-target=console
UNIT
# Lingering would start a second manager for her.
systemctl mask --runtime systemd-logind user@61234 user-runtime-dir@61234 2>/dev/null
systemctl daemon-reload
