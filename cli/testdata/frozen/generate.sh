#!/bin/bash
# Has an old program write NAME.tar.gz beside this script. README.md describes the archives.
#
# Usage: generate.sh NAME
#
# It builds the program from Git, unless $LOCKSTEP_OLD/COMMIT/lockstep exists. It needs Linux with user namespaces, ip, curl
# and jq, and SeaweedFS's weed for a bucket.
set -euo pipefail

# Each archive has the commit whose program writes it, the machines, and the features that it uses.
# With "upgrade", machine a ends up running the program of a second commit.
name=$1
case $name in
format-1) commit=c1b18415 machines="a b" features="file" ;;
0.2.0) commit=a9fe4c99 machines="a b" features="killed file bucket" ;;
0.4.0) commit=dca53368 machines="a b c" features="killed file disk shares" ;;
0.4.0-upgrading) commit=dca53368 machines="a b" features="killed disk" upgrade=f0c4e292 ;;
0.5.0) commit=f0c4e292 machines="a b" features="killed disk shares person" ;;
*) echo "unknown archive $name" >&2 && exit 2 ;;
esac
upgrade=${upgrade:-}

# The outer run provides the programs. The inner one has its own /tmp, network, host name and processes, so nothing of this
# machine gets into the archive, and no daemon outlives the script.
if [ $$ != 1 ]; then
	here=$(dirname "$(realpath "$0")")
	if [ -e "$here/$name.tar.gz" ]; then
		echo "$name.tar.gz exists, and frozen data is never replaced" >&2
		exit 1
	fi
	work=$(mktemp -d)
	trap 'rm -rf "$work"' EXIT
	for c in $commit $upgrade; do
		if [ -x "${LOCKSTEP_OLD:-}/$c/lockstep" ]; then
			cp "$LOCKSTEP_OLD/$c/lockstep" "$work/$c"
			continue
		fi
		mkdir "$work/$c.src"
		git -C "$here/../../.." archive "$c" | tar -x -C "$work/$c.src"
		CGO_ENABLED=0 go build -C "$work/$c.src" -o "$work/$c" ./cli/lockstep
	done
	cd "$work"
	cp "$here/generate.sh" .
	env -i PATH="$PATH" HOME=/tmp unshare --map-root-user --mount --net --uts --pid --kill-child --mount-proc bash generate.sh "$name"
	mv archive.tar.gz "$here/$name.tar.gz"
	exit
fi
mount --bind . /tmp
ip link set lo up
hostname frozen
mkdir /tmp/lockstep-fixture
cd /tmp/lockstep-fixture
trap 'tail -n 20 /tmp/*.log' ERR

declare -A program pid
declare -A port=([a]=7001 [b]=7002 [c]=7003 [guest]=7004)
web=127.0.0.1:7420

has() { [[ " $features " == *" $1 "* ]]; }
on() { "/tmp/${program[$1]:-$commit}" --home "$PWD/$1/home" "${@:2}"; }
retry() {
	for _ in $(seq 300); do
		if "$@" >/dev/null 2>&1; then return; fi
		sleep 0.3
	done
	"$@"
}
start() {
	"/tmp/${program[$1]:-$commit}" --home "$PWD/$1/home" daemon >>"/tmp/$1.log" 2>&1 &
	pid[$1]=$!
	retry on "$1" status
}
# halt sends the signal $1 to the daemons of the other arguments, and waits until they have gone.
halt() {
	for m in "${@:2}"; do kill "-$1" "${pid[$m]}"; done
	for m in "${@:2}"; do wait "${pid[$m]}" || true; done
}
prepare() {
	mkdir -p "$1"/{home,docs}
	if [ "$name" != format-1 ]; then printf 'mdns = false\nui_listen = "off"\n' >"$1/home/config.toml"; fi
}
save() { on a wait --all; }
settle() { for m in $machines a; do retry on "$m" wait --all; done; }
token() { grep -om1 'lockstep[a-z0-9-]*1-[^ "]*'; }
# queued succeeds if b has queued the current content of a file. The program of format 1 cannot say, so it is given time.
queued() {
	if [ "$name" = format-1 ]; then sleep 5; else on b cat "docs:$1@now" | cmp - "b/docs/$1"; fi
}

for n in $machines; do
	prepare "$n"
	setup=(init)
	if [ "$n" != a ]; then setup=(join "$(on a invite | token)"); fi
	if [ "$n" = a ] && has shares; then echo "webdav_listen = \"$web\"" >>a/home/config.toml; fi
	on "$n" "${setup[@]}" --name "$n" --listen "127.0.0.1:${port[$n]}"
	start "$n"
	retry on "$n" folder add "$n/docs" --name docs
done
mkdir want backups

# History: edits, a file of several chunks, a tag, a rename, a deletion and an open conflict.
mkdir a/docs/drafts
echo first >a/docs/drafts/letter
echo obsolete >a/docs/obsolete
echo base >a/docs/shared
echo unwanted >a/docs/unwanted
for i in 1 2 3; do head -c 200000 <(yes "$i"); done >a/docs/large
save
on a tag start docs
echo second >a/docs/drafts/letter
echo more >>a/docs/large
save
mv a/docs/drafts a/docs/letters
save
rm a/docs/obsolete
settle
if [ -n "$upgrade" ]; then
	halt TERM a
	program[a]=$upgrade
	start a
	settle
fi
on b folder pause docs
echo "from a" >a/docs/shared
on a wait
echo "from b" >b/docs/shared
on b folder resume docs
settle

if has shares; then
	prepare guest
	on guest init --name guest --listen "127.0.0.1:${port[guest]}"
	start guest
	on guest share accept "$(on a share add docs gus --write | token)" guest/docs
	retry test -e guest/docs/letters/letter
	echo "from the guest" >guest/docs/from-guest
	retry test -e a/docs/from-guest
	on a share link docs:shared --name link --expires never --json >want/link.json
	on a share add docs login --webdav --json >want/login.json
	settle
	halt TERM guest
fi

if has person; then
	on a machine set a server=true
	on a person add sam --read docs
	on a device add app --person sam --app --json >want/device.json
	retry curl -fsS -u "$(jq -r '.user + ":" + .password' want/device.json)" -X PUT -d private "$(jq -r .url want/device.json)diary"
fi

# The backups have the history up to here.
on a log docs --json >want/backup-log.json
if has file; then on a backup backups/file; fi
location=()
if has disk; then
	mkdir backups/disk
	location=("$PWD/backups/disk")
fi
if has bucket; then
	export AWS_ACCESS_KEY_ID=frozen AWS_SECRET_ACCESS_KEY=frozen-secret
	mkdir /tmp/weed
	weed server -dir=/tmp/weed -ip=127.0.0.1 -s3 -master.peers=none -master.telemetry=false -volume.max=100 \
		-volume.minFreeSpace=0 >/tmp/weed.out 2>&1 &
	s3() { curl -fsS --aws-sigv4 aws:amz:us-east-1:s3 -u "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" "http://127.0.0.1:8333/bucket$1" "${@:2}"; }
	retry s3 "" -X PUT
	location=(s3://bucket --endpoint http://127.0.0.1:8333 --region us-east-1)
fi
if [ ${#location[@]} != 0 ]; then
	on a remote add safe "${location[@]}" | grep -o 'AGE-SECRET-KEY-[A-Z0-9]*' >backups/key
	# A recovery shows best that the backup has caught up.
	recoverable() {
		rm -rf trial
		prepare trial
		program[trial]=${program[a]:-$commit}
		on trial remote recover "${location[@]}" --key-file backups/key --read-only --to trial/to --listen 127.0.0.1:0
	}
	retry recoverable
	rm -r trial
fi

# The last revision is in a's log, but a is killed before it has flushed its metadata.
settle
while compgen -G '?/docs/.lockstep/kept/*.batch' >/dev/null; do sleep 1; done
touch /tmp/before-last
echo last >a/docs/last
save
if has killed; then
	halt KILL ${machines/b/}
	test -z "$(find a/home/meta -name '*.sst' -newer /tmp/before-last)"
fi

# The oracle is what the old program says.
on b log docs --json >want/log.json
on b tags docs --json >want/tags.json
on b conflicts --json >want/conflicts.json
for r in $(jq '.[].revision' want/log.json); do on b restore "docs@$r" --to "want/$r"; done
if ! has killed; then halt TERM ${machines/b/}; fi

# Alone, b cannot commit. The first of these saves ends up only in its queue.
echo "queued, then replaced" >b/docs/letters/letter
retry queued letters/letter
echo "queued last" >b/docs/letters/letter
retry queued letters/letter
rm b/docs/unwanted
echo "queued and new" >b/docs/new
retry queued new
sleep 5
on b status
if has killed; then halt KILL b; else halt TERM b; fi

if has bucket; then
	for key in $(s3 "" | grep -oP '(?<=<Key>)[^<]+'); do s3 "/$key" --create-dirs -o "backups/bucket/$key"; done
fi
find . -name logs -prune -exec rm -r {} +
find . -type s -delete
tar --format=posix --pax-option=delete=atime,delete=ctime --owner=0 --group=0 --numeric-owner -cf - -- * | gzip -9 >/tmp/archive.tar.gz
