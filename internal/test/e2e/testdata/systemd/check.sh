# Runs under systemd inside the container. Tests the units from `lockstep service print` as an
# unprivileged user, with spaces and special characters in the paths.
source /in/lib.sh

mkdir -p /home/anna/docs /home/anna/.config/systemd/user "/opt/my programs" /run/user/61234
chown -R 61234:61234 /home/anna /run/user/61234
chmod 700 /run/user/61234
cp /in/lockstep "/opt/my programs/lock step"
chmod 755 /home /opt "/opt/my programs" "/opt/my programs/lock step"
cd /home/anna
home='/home/anna/a "node" of 100% {{x}} $HOME ü\n'
anna() {
  setpriv --reuid=61234 --regid=61234 --clear-groups env -i HOME=/home/anna USER=anna PATH="$PATH" \
    XDG_RUNTIME_DIR=/run/user/61234 LOCKSTEP_HOME="$home" "$@"
}
lockstep() { anna "/opt/my programs/lock step" "$@"; }

# check UNIT_DIR: runs the checks that apply to both the system unit and the user unit.
check() {
  ctl daemon-reload
  ctl start lockstep # Type=notify: returns when the node is ready
  expect ActiveState active
  lockstep status >/dev/null
  local pid
  pid=$(show MainPID)
  [ "$(stat -c %u "/proc/$pid")" = 61234 ]
  grep -q '^NoNewPrivs:[[:space:]]*1' "/proc/$pid/status"
  grep -q '^Seccomp:[[:space:]]*2' "/proc/$pid/status"

  step "syncs under the unit's restrictions"
  [ -e docs/.lockstep ] || lockstep folder add docs
  anna sh -c 'date +%N >docs/file'
  lockstep wait docs
  lockstep status --check >/dev/null

  step "restarts after a kill"
  kill -KILL "$pid"
  until_ restarted "$pid"
  expect NRestarts 1
  lockstep wait docs

  step "the watchdog restarts only a hung daemon"
  mkdir -p "$1/lockstep.service.d"
  printf '[Service]\nWatchdogSec=2\n' >"$1/lockstep.service.d/watchdog.conf"
  ctl daemon-reload
  ctl restart lockstep
  pid=$(show MainPID)
  local last round
  for round in 1 2 3 4 5 6 7; do # more than two watchdog periods
    last=$(show WatchdogTimestampMonotonic)
    until_ eval '! is WatchdogTimestampMonotonic '"$last"
  done
  expect MainPID "$pid"
  kill -STOP "$pid"
  until_ restarted "$pid"
  expect NRestarts 1
  lockstep wait docs

  step "a failed start is reported and retried"
  ctl stop lockstep
  echo 'nonsense = 1' | anna tee "$home/config.toml" >/dev/null
  must_fail ctl start lockstep
  anna rm "$home/config.toml"
  until_ is ActiveState active

  step "exits cleanly on SIGTERM and is not restarted"
  kill -TERM "$(show MainPID)"
  until_ is ActiveState inactive
  expect Result success
  ctl start lockstep

  step "stops promptly"
  local begin=$SECONDS
  ctl stop lockstep
  [ $((SECONDS - begin)) -lt 30 ]
  expect Result success
  expect ActiveState inactive
  must_fail lockstep status
  ctl reset-failed lockstep 2>/dev/null || true
}

# check_install UNIT_DIR PRINT_OPTION...: checks the service commands, which it runs through `manage`.
check_install() {
  local unit=$1/lockstep.service
  shift

  step "uninstall removes a unit that was installed by hand"
  rm -r "$unit.d"
  manage uninstall
  [ ! -e "$unit" ]
  state not_installed
  must_fail manage status

  step "install takes over from a detached daemon"
  lockstep up --detach >/dev/null 2>&1
  manage install
  lockstep service print "$@" 2>/dev/null | cmp - "$unit"
  expect ActiveState active
  expect UnitFileState enabled
  [ "$(stat -c %u "/proc/$(show MainPID)")" = 61234 ]
  state running

  step "lockstep restart stays in the service, and needs no privileges"
  local before
  before=$(show MainPID)
  lockstep restart
  expect MainPID "$before"
  expect ActiveState active
  state running

  step "lockstep stop is not followed by a restart"
  lockstep stop
  until_ is ActiveState inactive
  expect Result success
  state stopped

  step "install can be repeated"
  manage install
  manage install
  expect UnitFileState enabled

  step "an edited unit and another node's service are left alone"
  echo '# edited' >>"$unit"
  must_fail manage install
  must_fail manage uninstall --home /home/anna/other
  grep -q edited "$unit"
  manage status

  step "uninstall stops the daemon"
  manage uninstall
  manage uninstall
  [ ! -e "$unit" ]
  must_fail lockstep status
}

lockstep machine init --listen 127.0.0.1:0 --name anna

step "the system's unit"
ctl() { systemctl "$@"; }
lockstep service print --system --run-as anna >/etc/systemd/system/lockstep.service 2>/dev/null
check /etc/systemd/system
ctl enable lockstep 2>/dev/null
[ -L /etc/systemd/system/multi-user.target.wants/lockstep.service ]
must_fail lockstep service uninstall # needs root
manage() { "/opt/my programs/lock step" --home "$home" service "$@"; }
check_install /etc/systemd/system --system --run-as anna

step "install needs a user manager"
{ lockstep service install 2>&1 || true; } | grep 'cannot reach the systemd user manager'
[ ! -e .config/systemd/user/lockstep.service ]

step "the user's unit"
systemctl start manager
ctl() { anna systemctl --user "$@"; }
lockstep service print 2>/dev/null | anna tee .config/systemd/user/lockstep.service >/dev/null
check .config/systemd/user
ctl enable lockstep 2>/dev/null
[ -L .config/systemd/user/default.target.wants/lockstep.service ]
manage() { lockstep service "$@"; }
check_install .config/systemd/user
systemctl stop manager
step "all checks passed"
