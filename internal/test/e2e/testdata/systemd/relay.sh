# Runs the packaged unit of the relay, and manages it as root, the way that sudo would.
. /in/lib.sh
service=lockstep-relay
export HOME=/root
ctl() { systemctl "$@"; }
member() { lockstep --home /tmp/member "$@"; }
says() { member relay status | grep "$1" >/dev/null; }

install -m755 /in/lockstep /usr/bin/lockstep
install -m644 /in/lockstep-relay.service /etc/systemd/system/
mkdir /etc/systemd/system/lockstep-relay.service.d
printf '[Unit]\nDefaultDependencies=no\n' >/etc/systemd/system/lockstep-relay.service.d/container.conf
echo 'OPTIONS="--advertise 127.0.0.2"' >/etc/default/lockstep-relay
ctl daemon-reload

step "it listens on port 443 without root"
ctl start --job-mode=ignore-dependencies "$service"
pid=$(show MainPID)
[ "$(awk '/^Uid:/ {print $3}' "/proc/$pid/status")" != 0 ]
member machine init --name nas --listen 127.0.0.1:7417
member daemon &
until_ says "no relay"
old=$(lockstep relay token)
member relay use "${old##* }"
until_ says "reached through the relay at 127.0.0.2:443"

step "root changes its settings while it runs"
lockstep relay web "$(member machine ls --json | grep -oE '[0-9a-f]{64}')"
until_ says "sends browsers to nas"
new=$(lockstep relay rotate)
until_ says "has a new secret"
must_fail member relay use "${old##* }"
member relay use "${new##* }"
expect MainPID "$pid"

step "other users cannot read the token"
must_fail setpriv --reuid anna --regid anna --clear-groups cat /var/lib/lockstep-relay/relay/secret

step "the settings survive a restart"
ctl restart --job-mode=ignore-dependencies "$service"
[ "$(lockstep relay token)" = "$new" ]
until_ says "sends browsers to nas"
member stop
ctl stop "$service"
expect Result success
echo "all checks passed"
