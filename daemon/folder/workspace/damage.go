package workspace

import (
	"encoding/json"
	"maps"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// maxDamaged limits the damaged databases that are remembered. The log has them all.
const maxDamaged = 20

func (w *Workspace) damageNote() string { return "damaged-databases/" + w.ID.String() }

func (w *Workspace) loadDamage() map[id.Path]damage {
	all := map[id.Path]damage{}
	if note, _ := w.Local.Note(w.damageNote()); len(note) > 0 {
		_ = json.Unmarshal(note, &all) // These are only warnings.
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
