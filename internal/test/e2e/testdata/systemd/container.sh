# Usage: container.sh DIR CGROUP
#
# Boots systemd as PID 1 in new namespaces, on a copy-on-write overlay of the root filesystem.
# DIR must contain only DIR/in, which is mounted at /in. CGROUP is a dedicated cgroup v2 group.
# Requires root. Exits with 77 if this system cannot run the container.
set -euo pipefail
dir=$1 group=$2
if [ -z "${LOCKSTEP_INSIDE:-}" ]; then
  echo $$ >"$group/cgroup.procs" || exit 77
  LOCKSTEP_INSIDE=1 exec unshare --mount --pid --fork --cgroup --uts --ipc --net --kill-child=KILL bash "$0" "$dir" "$group"
fi
trap 'exit 77' ERR
mount --make-rprivate /
mkdir "$dir/upper" "$dir/work" "$dir/root"
mount -t overlay overlay -o "lowerdir=/,upperdir=$dir/upper,workdir=$dir/work" "$dir/root"
cd "$dir/root"
mount -t proc proc proc
mount --bind -o ro proc/sys proc/sys # keeps systemd from changing the host's kernel settings
mount -t sysfs -o ro sysfs sys
mount -t cgroup2 cgroup2 sys/fs/cgroup
mount -t tmpfs -o mode=755 tmpfs run
mount -t tmpfs -o mode=1777 tmpfs tmp
mount -t tmpfs -o mode=755 tmpfs dev
for name in null zero full random urandom tty; do
  touch "dev/$name"
  mount --bind "/dev/$name" "dev/$name"
done
mkdir -p dev/pts dev/shm in old
mount -t devpts -o newinstance,ptmxmode=0666 devpts dev/pts
ln -s pts/ptmx dev/ptmx
ln -s /proc/self/fd dev/fd
mount --bind "$dir/in" in
cat >etc/systemd/system/check.target <<'UNIT'
[Unit]
Description=One check
DefaultDependencies=no
AllowIsolate=yes
Wants=check.service
UNIT
cat >etc/systemd/system/check.service <<'UNIT'
[Unit]
DefaultDependencies=no
[Service]
Type=oneshot
TimeoutStartSec=infinity
ExecStart=/bin/bash /in/check.sh
StandardOutput=file:/in/out
StandardError=inherit
UNIT
pivot_root . old
cd /
umount -l /old
trap - ERR
exec env -i container=lockstep-test PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin \
  /lib/systemd/systemd --system --unit=check.target --log-target=console --show-status=no </dev/null
