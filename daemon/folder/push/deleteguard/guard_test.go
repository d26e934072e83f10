package deleteguard_test

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/deleteguard"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/historytest"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// folder is a directory with a synced tree and a guard, on a fake clock.
type folder struct {
	*testing.T
	ws    *workspace.Workspace
	fs    vfs.FS
	guard *deleteguard.Guard
	// history has only what commit adds.
	history *historytest.Fixture
}

func (f folder) must(errs ...error) {
	f.Helper()
	if err := errors.Join(errs...); err != nil {
		f.Fatal(err)
	}
}

func (f folder) record(u reconcile.Update) {
	b := f.ws.Local.NewBatch()
	b.Update(f.ws.ID, u)
	f.must(b.Commit(false))
}

func (f folder) track(p id.Path, kind entry.Kind, hash id.Digest) entry.ID {
	r := f.ws.Local.Tree(f.ws.ID).Lookup(p)
	if p != "" && !r.Exists() {
		r.Location = entry.Location{Parent: f.track(p.Dir(), entry.Dir, id.Digest{}), Name: p.Base()}
		r.ID, r.Kind, r.Hash, r.Stat = workspace.NewIDs()(), kind, hash, vfs.Stat{Kind: vfs.Kind(kind), CTime: time.Now().UnixNano()}
		f.record(reconcile.Update{Path: p, New: r})
	}
	return r.ID
}

func (f folder) write(p id.Path, content string) {
	f.must(vfs.Mkdirs(f.fs, p.Dir()), os.WriteFile(filepath.Join(f.ws.Root, string(p)), []byte(content), 0o644))
}

// fill adds n synced files, whose names and contents are numbered.
func (f folder) fill(format string, n int) (paths []id.Path) {
	for i := range n {
		p := id.Path(fmt.Sprintf(format, i))
		f.write(p, p.Base())
		f.track(p, entry.File, id.Sum([]byte(p.Base())))
		paths = append(paths, p)
	}
	return paths
}

// commit is like fill, but the files are in history, as saves of the fixture's machine.
func (f folder) commit(format string, n int) (paths []id.Path) {
	for i := range n {
		p := id.Path(fmt.Sprintf(format, i))
		paths = append(paths, p)
		// A large commit would be compressed, by an encoder that cannot be shared between bubbles.
		f.history.Commit(fmt.Sprintf("put %s %s", p, p))
	}
	v := f.ws.Machine.View()
	defer v.Close()
	remote := v.In(f.ws.ID).Entries()
	for _, p := range paths {
		e, _ := remote.Child(entry.Location{Name: p.Base()})
		f.write(p, p.Base())
		row := local.Row{ID: e, Entry: remote.Head(e).Entry, Stat: vfs.Stat{Kind: vfs.File, CTime: time.Now().UnixNano()}}
		f.record(reconcile.Update{Path: p, New: row})
	}
	return paths
}

func (f folder) unlink(paths []id.Path) []id.Path {
	for _, p := range paths {
		f.must(f.fs.Unlink(p))
	}
	return paths
}

// review acts like the ingester. want is "immediate", "delayed" or "held".
func (f folder) review(paths []id.Path, backlog int, want string) {
	f.Helper()
	var plan reconcile.LocalPlan
	for _, p := range paths {
		plan.Updates = append(plan.Updates, reconcile.Update{Path: p, Old: f.ws.Local.Tree(f.ws.ID).Lookup(p)})
	}
	got := "immediate"
	v, err := f.guard.Review(f.fs, plan, backlog)
	for ; v.Wait > 0; got = "delayed" {
		time.Sleep(v.Wait)
		v, err = f.guard.Review(f.fs, plan, backlog)
	}
	if v.Held {
		got, plan.Updates = "held", nil
	}
	if err != nil || got != want {
		f.Fatalf("deleting %d files: %s, %v; want %s", len(paths), got, err, want)
	}
	for _, u := range plan.Updates {
		f.record(u)
	}
}

// cases start with 100 old files, which are named like Git objects.
var cases = map[string]func(f folder, all []id.Path){
	"small":        func(f folder, all []id.Path) { f.review(f.unlink(all[:49]), 100, "immediate") },
	"half":         func(f folder, all []id.Path) { f.review(f.unlink(all[:50]), 0, "delayed") },
	"over half":    func(f folder, all []id.Path) { f.review(f.unlink(all[:51]), 0, "held") },
	"first of all": func(f folder, all []id.Path) { f.review(f.unlink(all)[:1], 99, "held") },
	"in steps": func(f folder, all []id.Path) {
		f.review(f.unlink(all[:30]), 0, "immediate")
		f.review(f.unlink(all[30:60]), 0, "held")
	},
	"large folder": func(f folder, _ []id.Path) {
		var missing []id.Path
		for i := range 12_000 {
			p := id.Path(fmt.Sprint("missing", i))
			f.track(p, entry.File, id.Sum([]byte(p)))
			missing = append(missing, p)
		}
		time.Sleep(time.Minute)
		f.review(missing[:300], 0, "immediate")
		f.review(missing[300:500], 0, "immediate")
		f.review(missing[500:700], 0, "held") // That is over a twentieth, so the guard counts.
	},
	"far apart": func(f folder, all []id.Path) {
		f.review(f.unlink(all[:30]), 0, "immediate")
		time.Sleep(time.Minute)
		f.review(f.unlink(all[30:60]), 0, "immediate")
	},
	"spool": func(f folder, all []id.Path) {
		for _, format := range []string{"a%d", "b%d", "c%d", "d%d"} {
			f.review(f.unlink(f.fill(format, 40)), 0, "immediate")
			time.Sleep(time.Second)
		}
		f.review(f.unlink(all), 0, "held")
	},
	"spool that is in history": func(f folder, all []id.Path) {
		f.review(f.unlink(all[:1]), 0, "immediate")
		time.Sleep(time.Second)
		f.review(f.unlink(f.commit("a%d", 120)), 0, "immediate")
	},
	"just installed from another machine": func(f folder, all []id.Path) {
		f.ws.Self = id.Node{0xb}
		f.review(f.unlink(all[:1]), 0, "immediate")
		time.Sleep(time.Second)
		f.review(f.unlink(f.commit("a%d", 120)), 0, "held")
	},
	"branch switch": func(f folder, all []id.Path) {
		f.fill("other/%038x", 90)
		f.review(f.unlink(all), 0, "immediate")
	},
	"older copies": func(f folder, all []id.Path) {
		f.fill("other/%038x", 90)
		time.Sleep(time.Minute)
		f.review(f.unlink(all), 0, "held")
	},
	"git gc": func(f folder, all []id.Path) {
		index := []byte("\xfftOc\x00\x00\x00\x02" + strings.Repeat("\x00\x00\x00\x64", 256))
		for i := range all {
			index = append(index, []byte{19: byte(i)}...)
		}
		f.write("objects/pack/p.idx", string(index))
		f.write("objects/pack/p.pack", "")
		f.review(f.unlink(all), 0, "immediate")
	},
	"mostly put back": func(f folder, all []id.Path) {
		f.review(f.unlink(all), 0, "held")
		for _, p := range all[:51] {
			f.write(p, p.Base())
		}
		f.must(f.guard.Refresh())
		f.review(all[51:], 0, "held")
		time.Sleep(time.Minute)
		f.must(f.guard.Refresh())
		f.review(all[51:], 0, "immediate")
	},
	"approval covers only what was missing": func(f folder, all []id.Path) {
		f.review(f.unlink(all), 0, "held")
		others := f.fill("f%d", 60)
		f.must(f.guard.Resolve(false, func(deleteguard.Missing, deleteguard.TakeBack) (string, error) { return "allowed", nil }))
		f.review(all, 0, "immediate")
		f.review(f.unlink(others), 0, "held")
	},
}

func TestReview(t *testing.T) {
	for name, run := range cases {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := historytest.New(t)
				ws := &workspace.Workspace{
					ID: h.Folder, Root: t.TempDir(), Self: h.Self, Machine: h.Machine, Local: h.Local,
					OpenRoot: vfs.OpenReal, Log: slog.New(slog.DiscardHandler),
				}
				f := folder{T: t, ws: ws, guard: deleteguard.New(ws, func() {}), history: h}
				var err error
				f.fs, err = vfs.OpenReal(ws.Root)
				f.must(err)
				defer f.fs.Close()
				f.write(id.ReservedName+"/folder", ws.ID.String())
				all := f.fill("objects/00/%038x", 100)
				time.Sleep(time.Minute)
				run(f, all)
			})
		})
	}
}
