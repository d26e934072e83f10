package outbox

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strconv"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// KeptNote is the name of the local note with the latest Kept.
const KeptNote = "withdrawn-versions"

// Kept says where the versions are that a withdrawal has copied aside.
type Kept struct {
	// Dir is absolute. It has a numbered directory for each save.
	Dir      string    `json:"dir"`
	Versions int       `json:"versions"`
	At       time.Time `json:"at"`
}

// queuedVersion is content that a queued save gives to a file.
type queuedVersion struct {
	content entry.Content
	// path is the number of the save, counted from 1, followed by the file's path after that save.
	path id.Path
}

// keepReplaced copies to vfs.RevertedDir what the saves have and the disk no longer has.
func (o *Outbox) keepReplaced(saves []*proposal) error {
	defer o.ws.Chunks.Lease()()
	f, err := o.ws.Open()
	if err != nil {
		return err
	}
	defer f.Close()
	versions, err := o.replacedVersions(f, saves)
	if err != nil || len(versions) == 0 {
		return err
	}
	dir, err := vfs.NewRevertedDir(f, "")
	if err != nil {
		return err
	}
	kept := Kept{Dir: filepath.Join(o.ws.Root, string(dir)), At: time.Now()}
	for _, v := range versions {
		err := o.copyAside(f, dir, v)
		if errors.Is(err, chunks.ErrMissing) { // A large file can change before it is stored.
			o.ws.Log.Warn("a refused version is no longer on this machine", "path", v.path)
			continue
		}
		if err != nil {
			return fmt.Errorf("keep a refused version of %q: %w", string(v.path), err)
		}
		kept.Versions++
	}
	if err := f.SyncAll(); err != nil || kept.Versions == 0 {
		return err
	}
	o.ws.Log.Warn("refused versions that are no longer on disk were copied aside", "versions", kept.Versions, "at", kept.Dir)
	note, err := json.Marshal(kept)
	if err != nil {
		return err
	}
	return o.ws.Local.SetNote(KeptNote, note, true)
}

// replacedVersions returns each content once that the saves bring and that none of their files has now.
func (o *Outbox) replacedVersions(f vfs.FS, saves []*proposal) ([]queuedVersion, error) {
	synced := o.ws.Local.Tree(o.ws.ID)
	paths := reconcile.SyncedPaths(synced)
	places := pastPlaces{synced: synced, moved: map[entry.ID]entry.Location{}}
	safe := map[id.Digest]bool{}
	var candidates []queuedVersion
	for i := len(saves) - 1; i >= 0; i-- {
		cmd, err := o.read(saves[i])
		if err != nil {
			return nil, err
		}
		changes := command.Edits(cmd)
		for _, c := range changes {
			if row := synced.Get(c.ID); row.Kind == entry.File && isAsRecorded(f, paths.Of(row.Location), row) {
				safe[row.Hash] = true
			}
			if c.New.Kind == entry.File && c.New.Size > 0 && c.New.Content != c.Old.Content {
				path := id.Path(strconv.Itoa(i+1)) + "/" + places.pathOf(c.New.Location)
				candidates = append(candidates, queuedVersion{content: c.New.Content, path: path})
			}
		}
		for _, c := range changes {
			places.moved[c.ID] = c.Old.Location
		}
	}
	var replaced []queuedVersion
	for _, v := range candidates {
		if !safe[v.content.Hash] {
			safe[v.content.Hash] = true
			replaced = append(replaced, v)
		}
	}
	return replaced, synced.Err()
}

// isAsRecorded reports whether the file at p has not been written since its row was.
func isAsRecorded(f vfs.FS, p id.Path, row local.Row) bool {
	st, err := f.Lstat(p)
	return err == nil && st.Kind == vfs.File && st.Size == row.Size && st.MTime == row.Stat.MTime
}

// pastPlaces is the synced tree as it was before some of the queued saves.
type pastPlaces struct {
	synced *local.Tree
	moved  map[entry.ID]entry.Location
}

// pathOf leaves out the directories that the owner has since made unknown.
func (p pastPlaces) pathOf(l entry.Location) id.Path {
	path := id.Path(l.Name)
	for dir := l.Parent; dir != entry.Root && len(path) < id.MaxPath; {
		at, ok := p.moved[dir]
		if !ok {
			at = p.synced.Get(dir).Location
		}
		if at.Name == "" {
			break
		}
		path = id.Path(at.Name) + "/" + path
		dir = at.Parent
	}
	return path
}

// copyAside writes v below dir. It uses the content's hash as the name if the path cannot be created.
func (o *Outbox) copyAside(f vfs.FS, dir id.Path, v queuedVersion) error {
	to := dir + "/" + v.path
	_ = vfs.Mkdirs(f, to.Dir()) // Create then fails.
	w, err := f.Create(to, 0o600)
	if err != nil {
		to = dir.Join(v.content.Hash.String())
		w, err = f.Create(to, 0o600)
	}
	if err != nil {
		return err
	}
	if err := errors.Join(o.writeContent(w, v.content), w.Sync(), w.Close()); err != nil {
		_ = f.Unlink(to) // The first error says more.
		return err
	}
	return nil
}

// writeContent reads only this machine's store.
func (o *Outbox) writeContent(w io.Writer, c entry.Content) error {
	ctx := context.Background() // A withdrawal is not interrupted.
	var data []byte
	for piece, err := range o.ws.Chunks.Assemble(ctx, workspace.FileOf(c), nil) {
		if err != nil {
			return err
		}
		if piece.Zero {
			data = make([]byte, piece.Len)
		} else if data, err = o.ws.Chunks.Get(ctx, piece.ID, chunks.Chunk, data[:0]); err != nil {
			return err
		}
		if _, err := w.Write(data); err != nil {
			return err
		}
	}
	return nil
}
