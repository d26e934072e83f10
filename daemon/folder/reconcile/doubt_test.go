package reconcile_test

import (
	"slices"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

func TestDoubtsAnotherDirectoryAtTheSamePath(t *testing.T) {
	remove := func(d *disk) {
		for _, p := range d.within("shared") {
			delete(d.files, p)
		}
	}
	recreate := func(d *disk) {
		remove(d)
		d.create("shared", vfs.Dir, 0)
		d.create("shared/pay", vfs.File, 2)
	}
	copyAll := func(d *disk) {
		for _, f := range d.files {
			f.Ino += 100
			f.born = d.tick()
			f.CTime = f.born
		}
	}
	copyWith := func(p id.Path) func(*disk) {
		return func(d *disk) {
			copyAll(d)
			d.create(p, vfs.File, 2)
		}
	}
	for name, c := range map[string]struct {
		change             func(*disk)
		noInodes, doubtful bool
	}{
		"inode reused":             {change: recreate, doubtful: true},
		"recreated without inodes": {change: recreate, noInodes: true, doubtful: true},
		"copy with a further file": {change: copyWith("shared/sub/pay"), doubtful: true},
		"copy with another file":   {change: copyWith("shared/sub/photo"), doubtful: true},
		"copy":                     {change: copyAll},
		"renamed":                  {change: func(d *disk) { d.rename("shared", "moved") }},
		"renamed without inodes":   {change: func(d *disk) { d.rename("shared", "moved") }, noInodes: true},
		"all files replaced": {change: func(d *disk) {
			delete(d.files, "shared/sub/photo")
			delete(d.files, "shared/sub")
			d.create("shared/new", vfs.File, 2)
			d.files["shared"].CTime = d.tick()
		}},
	} {
		t.Run(name, func(t *testing.T) {
			n := newSimulation(t, 0).nodes[0]
			n.calm = true
			n.disk.noBirthTimes = c.noInodes
			n.disk.noInodes = c.noInodes
			n.disk.create("shared", vfs.Dir, 0)
			n.disk.create("shared/sub", vfs.Dir, 0)
			n.disk.create("shared/sub/photo", vfs.File, 1)
			n.ingest()
			shared := n.synced.paths()["shared"].ID
			queued := len(n.outbox)

			c.change(n.disk)
			n.ingest()
			got := slices.ContainsFunc(slices.Concat(n.outbox[queued:]...), func(x entry.Change) bool {
				return x.ID == shared && x.Doubtful
			})
			if got != c.doubtful {
				t.Errorf("doubtful is %v, want %v", got, c.doubtful)
			}
		})
	}
}

func TestDoubtsADirectoryThatAJoiningMachineBrings(t *testing.T) {
	for _, bringsMore := range []bool{false, true} {
		nodes := newSimulation(t, 0).nodes
		for _, n := range nodes[:2] {
			n.calm = true
			n.disk.create("shared", vfs.Dir, 0)
			n.disk.create("shared/photo", vfs.File, 0).MTime = entry.Time{Seconds: 1}
		}
		first, second := nodes[0], nodes[1]
		first.ingest()
		first.send()
		second.receive()
		if bringsMore {
			second.disk.create("shared/pay", vfs.File, 2)
		}
		second.ingest()
		got := slices.ContainsFunc(slices.Concat(second.outbox...), func(x entry.Change) bool { return x.Doubtful })
		if got != bringsMore {
			t.Errorf("doubtful is %v, want %v", got, bringsMore)
		}
	}
}

// If the folder's ignore file replaces that of a joining machine, the files that its rules hide can start to sync.
func TestIgnoredFilesCountIfTheirRulesWillBeReplaced(t *testing.T) {
	for name, c := range map[string]struct {
		inFolder, onJoiner id.Path // a further or different ignore file
		doubtful           bool
	}{
		"the same rules":               {},
		"the machine has its own":      {onJoiner: "rules", doubtful: true},
		"the folder has a deeper file": {inFolder: "shared/rules", doubtful: true},
	} {
		t.Run(name, func(t *testing.T) {
			nodes := newSimulation(t, 0).nodes
			for _, n := range nodes[:2] {
				n.calm = true
				n.disk.create("rules", vfs.File, 1).MTime = entry.Time{Seconds: 1}
				n.disk.create("shared", vfs.Dir, 0)
			}
			first, second := nodes[0], nodes[1]
			if c.inFolder != "" {
				first.disk.create(c.inFolder, vfs.File, 2)
			}
			first.ingest()
			first.send()
			second.receive()
			second.disk.create("shared/hidden", vfs.File, 2)
			if c.onJoiner != "" {
				second.disk.create(c.onJoiner, vfs.File, 2)
			}
			second.ingest()
			got := slices.ContainsFunc(slices.Concat(second.outbox...), func(x entry.Change) bool { return x.Doubtful })
			if got != c.doubtful {
				t.Errorf("doubtful is %v, want %v", got, c.doubtful)
			}
		})
	}
}
