# Runs under systemd inside the container. Tests the packages in /in, which have two versions.
source /in/lib.sh
old=1.0.0-rc.1 new=1.0.0
export HOME=/root PATH=/usr/sbin:/usr/bin:/sbin:/bin

# The container starts as a copy of the host. Discard its installation and its local policies.
dpkg --purge lockstep 2>/dev/null
rm -rf /usr/sbin/policy-rc.d /etc/dpkg/dpkg.cfg.d/* /etc/systemd/{system,user}/lockstep* /home/anna

install -d -o anna -g anna -m 700 /home/anna /run/user/61234
chmod 755 /home /opt
cd /home/anna
systemctl start dbus manager # users reach the system manager through D-Bus
home=/home/anna/.local/share/lockstep
anna() {
  setpriv --reuid=anna --regid=anna --clear-groups env -i HOME=/home/anna PATH="$PATH" \
    XDG_RUNTIME_DIR=/run/user/61234 "$@"
}
first() { anna /usr/bin/lockstep "$@"; }
second() { first --home /home/anna/second "$@"; }

# use SCOPE [UNIT] selects the service that the other functions act on.
use() { scope=$1 service=${2:-lockstep}; }
as_scope() { if [ "$scope" = user ]; then anna "$@"; else "$@"; fi; }
ctl() { as_scope systemctl "--$scope" "$@"; }
manage() { as_scope lockstep --home "$home" service "$@"; }

deb_install() { dpkg --install /in/lockstep_"$1"_*.deb; }
deb_remove() { dpkg --purge lockstep; }
# On Debian, rpm does not know that /bin/sh is installed.
rpm_install() { rpm --upgrade --force-debian --nodeps /in/lockstep_"$1"_*.rpm; }
rpm_remove() { rpm --verify --nodeps lockstep && rpm --erase --force-debian lockstep; }

# verify SCOPE UNIT also fails on warnings about the unit.
verify() {
  local out
  out=$(XDG_RUNTIME_DIR=$(mktemp -d) systemd-analyze verify "--$1" "$2" 2>&1) && [[ $out != *lockstep* ]] ||
    { echo "$out"; exit 1; }
}

step "the archive and checksums"
(cd /in && sha256sum --check SHA256SUMS)
tar -xf /in/lockstep_${new}_*.tar.gz -C /opt --strip-components=1
/opt/lockstep version | grep -F "lockstep $new "
grep -q hashicorp/raft /opt/THIRD_PARTY_LICENSES
grep -q photoswipe /opt/THIRD_PARTY_LICENSES
if grep 'GNU LESSER GENERAL PUBLIC LICENSE' /opt/THIRD_PARTY_LICENSES; then exit 1; fi

step "systemd accepts the packaged and generated units"
deb_install $old
verify user /usr/lib/systemd/user/lockstep.service
verify system lockstep@anna.service
for scope in user system; do
  first service print --$scope >/tmp/lockstep.service 2>/dev/null
  verify $scope /tmp/lockstep.service
done

step "the installed binary syncs a file between two nodes"
anna mkdir docs copy
anna sh -c 'echo hello >docs/file'
first up --detach --listen 127.0.0.1:0 --node-name first docs >/dev/null
token=$(first invite --json | sed 's/.*"token":"\([^"]*\)".*/\1/')
second up --detach --listen 127.0.0.1:0 --node-name second --join "$token" --name docs copy >/dev/null
until_ cmp -s docs/file copy/file
second stop

for unit in "user lockstep" "system lockstep@anna"; do
  step "the service commands use the packaged unit: $unit"
  use $unit
  state not_installed
  manage install
  manage install
  [[ $(show FragmentPath) == */lib/systemd/$scope/* ]]
  expect UnitFileState enabled
  [ "$(stat -c %U "/proc/$(show MainPID)")" = anna ]
  first service status | grep "$scope service: running"
  [ $scope = system ] || must_fail second service install # it would hide the packaged unit
  first stop
  until_ state stopped
  manage uninstall
  expect UnitFileState disabled
  ctl start $service
  state running
  manage uninstall
  expect ActiveState inactive
done

step "a service that runs another executable is independent of the package"
use user
anna /opt/lockstep service install
pid=$(show MainPID)
deb_install $new
deb_remove
expect MainPID "$pid"
anna /opt/lockstep service uninstall

# lifecycle FORMAT SCOPE UNIT OTHER_SCOPE runs the first node with a packaged unit, and the second
# with a generated unit in the other scope.
lifecycle() {
  local file node unit
  step "$1: install"
  "$1_install" $old
  lockstep version | grep -F "lockstep $old "
  for file in /usr/share/{man/man1/lockstep{,-up}.1.gz,lockstep/lockstep.rules.yml,zsh/*/_lockstep} \
    /usr/share/{applications/lockstep.desktop,icons/hicolor/scalable/apps/lockstep.svg} \
    /usr/share/{bash-completion/completions/lockstep,fish/vendor_completions.d/lockstep.fish}; do
    [ -s "$file" ]
    [ "$(stat -c %U:%a "$file")" = root:644 ]
  done
  cmp -s /opt/LICENSE /usr/share/doc/lockstep/copyright || cmp /opt/LICENSE /usr/share/licenses/lockstep/LICENSE
  use "$2" "$3"
  state not_installed
  manage install
  use "$4"
  home=/home/anna/second manage install

  step "$1: an upgrade restarts the services"
  "$1_install" $new
  for unit in "$2 $3" "$4"; do
    use $unit
    until_ eval '[ "/proc/$(show MainPID)/exe" -ef /usr/bin/lockstep ] && is ActiveState active'
    expect UnitFileState enabled
  done
  first status --json | grep -F "\"version\":\"$new\"" >/dev/null
  anna sh -c "echo $1 >docs/$1"
  until_ cmp -s "docs/$1" "copy/$1"

  step "$1: removal stops and disables the services"
  "$1_remove"
  for node in "$home" /home/anna/second; do
    must_fail anna /opt/lockstep --home "$node" status
  done
  [ ! -e /usr/bin/lockstep ]
  [ ! -e /usr/share/lockstep ]
  [ -z "$(find /etc/systemd .config/systemd -type l -name 'lockstep*')" ]
  as_scope /opt/lockstep --home /home/anna/second service uninstall
}
lifecycle deb user lockstep system
lifecycle rpm system lockstep@anna user

step "files and history are kept"
grep -q hello docs/file
anna /opt/lockstep up --detach >/dev/null
anna /opt/lockstep history cat docs/file@1 | grep hello
anna /opt/lockstep stop
systemctl stop manager
step "all checks passed"
