# Runs under systemd inside the container. Tests autostart as set-up and the web interface use it.
source /in/lib.sh

install -d -o anna -g anna -m 700 /home/anna /run/user/61234
install /in/lockstep /opt/lockstep
chmod 755 /home /opt
cd /home/anna
home=/home/anna/.local/share/lockstep
anna() {
  setpriv --reuid=anna --regid=anna --clear-groups env -i HOME=/home/anna PATH="/opt:$PATH" \
    XDG_RUNTIME_DIR=/run/user/61234 "$@"
}
ctl() { anna systemctl --user "$@"; }
# up ANSWERS OPTION... sets up a new machine on a terminal.
up() { printf "$1" | anna script -qec "lockstep up --listen 127.0.0.1:0 ${*:2}" /dev/null | tee /tmp/shown; }
forget() { anna lockstep service uninstall; anna lockstep stop || true; rm -r "$home"; }
# web OPERATION BODY calls the web API.
web() {
  local token
  token=$(anna lockstep ui --json | sed 's/.*"token":"\([^"]*\)".*/\1/')
  curl -sS -H "Authorization: Bearer $token" -H 'Content-Type: application/json' -d "$2" "127.0.0.1:7418/api/v1/$1"
}
starts() { local got; got=$(web autostart '{}'); [[ $got == *"\"state\":\"$1\""* ]] || { echo "$got"; false; }; }
doctor_says() { { anna lockstep doctor --json || true; } | grep -F "$1" >/dev/null; }

systemctl start dbus manager

step "a script, --yes and the answer no install nothing"
for how in "anna lockstep up --detach" "up '' --detach --yes" "up 'n\n' --detach --server=false"; do
  eval "$how" >/dev/null
  [ ! -e .config/systemd/user/lockstep.service ]
  starts off
  doctor_says '"command":"lockstep service install"'
  forget
done

step "Enter starts the service, and says so if it may not linger"
up '\n' --server=false
expect ActiveState active
expect UnitFileState enabled
grep -q 'sudo loginctl enable-linger anna' /tmp/shown
doctor_says 'sudo loginctl enable-linger anna'
[ ! -e .config/autostart ]

step "the service turns itself off and on, and lingers without a desktop"
systemctl unmask --runtime systemd-logind
systemctl start systemd-logind
pid=$(show MainPID)
web autostart '{"enabled":false}'
expect UnitFileState disabled
starts off
web autostart '{"enabled":true}'
starts boot
expect MainPID "$pid"
loginctl disable-linger anna
forget

step "set-up in a desktop's browser leaves the daemon running, and does not linger"
ctl set-environment DISPLAY=:9
web setup '{}'
until_ anna lockstep status >/dev/null
web autostart '{"enabled":true}'
starts login
expect UnitFileState enabled
expect ActiveState inactive
[ -s .config/autostart/lockstep.desktop ]

step "the service takes over from that daemon at the next login"
systemctl restart manager
until_ is ActiveState active
expect NRestarts 0
starts login

step "the launcher starts the service rather than a second daemon"
anna lockstep stop
until_ is ActiveState inactive
anna lockstep launch --no-browser
expect ActiveState active

step "a server needs to linger even with a desktop"
anna lockstep up --server >/dev/null
starts needs_login
anna lockstep service install
starts boot
anna lockstep service uninstall
[ -z "$(find .config .local/share -name 'lockstep.*')" ]

step "system units cause no warning"
/opt/lockstep service install --home "$home"
starts boot
/opt/lockstep service uninstall --home "$home"
anna lockstep service print --system >/etc/systemd/system/mine.service 2>/dev/null
systemctl enable --now mine
starts external
systemctl disable mine
starts off
systemctl stop mine manager
step "all checks passed"
