#!/bin/bash
# Usage: generate.sh OLD-LOCKSTEP NEW-DIRECTORY
# Runs three nodes of a build with home format 1, and packs them into format1.tar.gz in that
# directory. want/ has each retained revision and the JSON output, as that build reports them.
set -eu
old=$(realpath "$1")
mkdir "$2" && cd "$2"
on() { "$old" --home "$1/home" "${@:2}"; }
settle() { for n in a b c a; do on $n wait --all; done; }
commit() { on a wait --all; }
trap 'for n in c b a; do on $n stop 2>/dev/null || true; done' EXIT
mkdir -p want {a,b,c}/{home,docs,pruned}
for n in a b c; do
	printf 'mdns = false\nui_listen = "off"\n' >$n/home/config.toml
	if [ $n = a ]; then setup=(init); else setup=(join "$(on a invite | grep -om1 'lockstep1-[^ ]*')"); fi
	on $n "${setup[@]}" --name $n --listen 127.0.0.1:0
	on $n up --detach
	for f in docs pruned; do on $n folder add $n/$f --name $f; done
done
on c folder set docs mode=receive only=/papers
on a folder set pruned conflicts=history

for f in docs pruned; do
	d=a/$f
	mkdir -p $d/dir/sub $d/empty
	for name in dir/one dir/sub/two x y gone kind build.log; do echo "$name" >$d/$name; done
	ln -s x $d/link && yes | head -c 600000 >$d/dir/large && commit
	on a tag start $f
	echo more >>$d/dir/one && commit
	mv $d/dir $d/papers && commit
	mv $d/x $d/z && commit
	echo new >$d/x && commit
	echo edited >>$d/z && chmod 700 $d/papers && commit
	mv $d/y $d/swap && mv $d/gone $d/y && mv $d/swap $d/gone && commit
	rm $d/gone $d/kind && mkdir $d/kind && echo child >$d/kind/child && commit
	rm -r $d/papers/sub && commit
	on a rollback $f@head~1 -m "bring it back"
	echo '*.log' >$d/.lockstepignore && commit
	on a folder forget $d/build.log
	on a tag middle $f
	echo base | tee $d/papers/{open,closed,deleted} && settle
	on b folder pause $f
	echo a | tee $d/papers/{open,closed} && rm $d/papers/deleted && on a wait
	echo b | tee b/$f/papers/{open,closed,deleted}
	on b folder resume $f && settle
	on a conflicts resolve "$(on a conflicts | grep closed | grep -om1 "$f#[0-9]*")" --keep other
	mv $d/papers/open $d/papers/still-open && settle
done
on a folder set pruned retention=last=1
on a folder retention pruned --apply

on a folder pause docs
echo "only on b" >b/docs/private && on b wait docs
rm b/docs/private && on b wait docs
on a folder resume docs && settle

for f in docs pruned; do
	for r in $(seq 30); do on b restore "$f@$r" --to "want/$f@$r" 2>/dev/null || true; done
	on b log $f --json >want/$f.log
	on b tags $f --json >want/$f.tags
done
on b conflicts --all --json >want/conflicts
while compgen -G '?/*/.lockstep/kept/*.batch' >/dev/null; do sleep 1; done
for n in c b a; do on $n stop; done
rm -r ?/home/logs
sed -i "s|$PWD|ROOT|" ?/home/folders.json
tar --format=posix --pax-option=delete=atime,delete=ctime --owner=0 --group=0 -czf format1.tar.gz a b c want
