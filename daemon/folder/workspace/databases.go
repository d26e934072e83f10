package workspace

import (
	"crypto/rand"
	"encoding/json"
	"maps"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/sqlite"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// LogChanged reports whether the WAL or journal of the database p differs from the recorded one.
func LogChanged(f vfs.FS, p id.Path, recorded reconcile.Overlay) bool {
	return reconcile.Overlay(sqlite.StampOf(f, p)) != recorded
}

// Consolidate calls [sqlite.Consolidate] with a path in the folder's temporary directory.
func Consolidate(f vfs.FS, p id.Path) (isDatabase bool, err error) {
	return sqlite.Consolidate(f, p, id.Path(id.ReservedName+"/tmp/sqlite-"+rand.Text()))
}

// searchRows limits the search for databases that have shown no activity, which reads every row.
const searchRows = 2000

// OpenDatabases lists the databases at or below root that a program is using, including ignored ones.
// It examines those in w.Databases and the topmost searchRows entries, and skips what it cannot read.
func (w *Workspace) OpenDatabases(f vfs.FS, root id.Path) []id.Path {
	type node struct {
		path id.Path
		id   entry.ID
	}
	tree, paths := w.Local.Tree(w.ID), w.Databases.Within(root)
	var dirs []node
	add := func(p id.Path, r local.Row) {
		if p == "" || r.Kind == entry.Dir {
			dirs = append(dirs, node{p, r.ID})
		} else if r.Kind == entry.File && sqlite.IsValidSize(r.Size) && !w.Databases.Has(p) {
			paths = append(paths, p)
		}
	}
	add(root, tree.Lookup(root))
	for rows := 0; len(dirs) > 0 && rows < searchRows; dirs = dirs[1:] {
		for child := range tree.Children(dirs[0].id) {
			rows++
			if rows > searchRows {
				break
			}
			add(dirs[0].path.Join(child.Name), child)
		}
	}
	return slices.DeleteFunc(paths, func(p id.Path) bool {
		_, inUse := sqlite.Inspect(f, p)
		return !inUse
	})
}

// maxDamaged limits the damaged databases that are remembered. The log has them all.
const maxDamaged = 20

func (w *Workspace) damageNote() string { return "damaged-databases/" + w.ID.String() }

func (w *Workspace) loadDamage() map[id.Path]damage {
	note, _ := w.Local.Note(w.damageNote()) // These are only warnings.
	return decodeDamage(note)
}

// decodeDamage returns an empty map if a note is missing or invalid.
func decodeDamage(note []byte) (all map[id.Path]damage) {
	if json.Unmarshal(note, &all) != nil || all == nil {
		return map[id.Path]damage{}
	}
	return all
}

// damage is the problem that was found in one version of a database.
type damage struct {
	Hash    string
	Problem string
}

// SetDamage records a problem in the version of a database that has just been read.
func (w *Workspace) SetDamage(p id.Path, hash id.Digest, problem string) error {
	w.Log.Warn("a SQLite database is damaged and syncs as it is", "path", p, "problem", problem)
	w.damageMu.Lock()
	defer w.damageMu.Unlock()
	all := w.loadDamage()
	maps.DeleteFunc(all, func(id.Path, damage) bool { return len(all) >= maxDamaged })
	all[p] = damage{hash.String(), problem}
	note, _ := json.Marshal(all) // No field can fail.
	return w.Local.SetNote(w.damageNote(), note, false)
}

// DamagedDatabases returns the recorded problems of the versions that are still in the folder.
func (w *Workspace) DamagedDatabases() map[id.Path]string {
	problems := map[id.Path]string{}
	for p, d := range w.loadDamage() {
		if row, _, _ := w.Local.Get(w.ID, p); row.Hash.String() == d.Hash {
			problems[p] = d.Problem
		}
	}
	return problems
}
