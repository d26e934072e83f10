#!/bin/bash
# Records how cluster.tar.gz was made. See README.md before you run it.
# Usage: generate.sh LOCKSTEP-0.2.0
set -eu
old=$(realpath "$1")
archive=$PWD/cluster.tar.gz
mkdir /tmp/lockstep-fixture
cd /tmp/lockstep-fixture

on() { "$old" --home "$1/home" "${@:2}"; }
commit() { on a wait --all; }
settle() { for n in a b a; do on $n wait --all; done; }
# queue waits until b has queued a file's current content.
queue() { until on b cat "docs:$1@$2" 2>/dev/null | cmp -s - "b/docs/$1"; do sleep 0.2; done; }
trap 'for n in b a; do on $n stop 2>/dev/null || true; done' EXIT

mkdir -p want {a,b}/{home,docs}
for n in a b; do
	printf 'mdns = false\nui_listen = "off"\n' >$n/home/config.toml
	setup=(init)
	if [ $n = b ]; then setup=(join "$(on a invite | grep -om1 'lockstep1-[^ ]*')"); fi
	on $n "${setup[@]}" --name $n --listen 127.0.0.1:0
	on $n up --detach
	on $n folder add $n/docs --name docs
done

# History: edits, a file of several chunks, a tag, a rename, a deletion and an open conflict.
mkdir a/docs/drafts
echo first >a/docs/drafts/letter
echo obsolete >a/docs/obsolete
echo base >a/docs/shared
echo unwanted >a/docs/unwanted
yes | head -c 600000 >a/docs/large
commit
on a tag start docs
echo second >a/docs/drafts/letter && commit
mv a/docs/drafts a/docs/letters && commit
rm a/docs/obsolete && settle
on b folder pause docs
echo "from a" >a/docs/shared && on a wait
echo "from b" >b/docs/shared
on b folder resume docs && settle

on a log docs --json >want/log.json
for r in $(seq "$(on a log docs --json | grep -o '"revision":[0-9]*' | cut -d: -f2 | sort -n | tail -1)"); do
	on a restore "docs@$r" --to "want/$r"
done
while compgen -G '?/docs/.lockstep/kept/*.batch' >/dev/null; do sleep 1; done

# Queued saves: a is the only voter, so b cannot commit without it. The first save is only in the queue.
on a stop
echo "queued, then replaced" >b/docs/letters/letter && queue letters/letter now
echo "queued last" >b/docs/letters/letter && queue letters/letter now
rm b/docs/unwanted
echo "queued and new" >b/docs/new && queue new now
sleep 5
on b status
on b log docs
on b stop

rm -r ?/home/logs
tar --format=posix --pax-option=delete=atime,delete=ctime --owner=0 --group=0 --numeric-owner -cf - a b want | gzip -9 >"$archive"
