package access

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

const (
	// maxAddedName leaves room for a suffix in the 255 bytes that file systems allow.
	maxAddedName = 240
	// numberedNames is how many numbers Add tries, before it uses randomSuffix characters.
	numberedNames = 100
	randomSuffix  = 8
	// maxSuffix is the most that a name grows by if it is taken.
	maxSuffix = len(" ()") + randomSuffix
)

// Addition is a file that is sent to an upload-only link.
type Addition struct {
	// Directories lead from the link's root to the file.
	Directories []string
	Name        string
	// Size is -1 and ModTime is zero if they are unknown.
	Size    int64
	ModTime time.Time
	// Key is as in api.DriveChange.
	Key string
}

// Add stores a new file for an upload-only link. It never replaces one. If the name is in use, it
// picks another and does not say so.
func (a *Access) Add(ctx context.Context, file Addition, data io.Reader) error {
	if err := a.checkAddedName(file.Name, entry.File); err != nil {
		return err
	}
	if err := a.checkAddedLength(slices.Concat(file.Directories, []string{file.Name})); err != nil {
		return err
	}
	var first *api.DriveEntry
	err := a.look(func(s *sight) (err error) {
		first, err = s.firstAnswer(file.Key)
		return err
	})
	if err != nil || first != nil {
		return err
	}
	if err := a.AddDirectories(ctx, file.Directories); err != nil {
		return err
	}
	var free entry.Location
	defer func() { a.memory.releaseName(free) }()
	// With this Base, a file that takes the name meanwhile is kept, and the upload gets a conflict name.
	change := api.DriveChange{Action: api.DriveSave, Base: &api.DriveEntry{}, Size: file.Size, ModTime: file.ModTime, Key: file.Key}
	err = a.look(func(s *sight) error {
		if !s.share.Write {
			return pathError(reason.DriveReadOnly, "")
		}
		dir, dirPath, exists := s.addedDirectory(file.Directories)
		if !exists { // The owner has just moved it away.
			return ErrUnavailable
		}
		free = a.memory.reserveName(s, dir, file.Name)
		change.Path = api.RawPath(dirPath.Join(free.Name))
		return nil
	})
	if err != nil {
		return err
	}
	_, err = a.commit(ctx, change, data)
	return err
}

// AddDirectories makes nested directories for an upload-only link, unless it has made them before.
func (a *Access) AddDirectories(ctx context.Context, names []string) error {
	for _, name := range names {
		if err := a.checkAddedName(name, entry.Dir); err != nil {
			return err
		}
	}
	if err := a.checkAddedLength(names); err != nil {
		return err
	}
	for range names {
		var next id.Path
		err := a.look(func(s *sight) error {
			if _, missing, exists := s.addedDirectory(names); !exists {
				next = missing
			}
			return nil
		})
		if err != nil || next == "" {
			return err
		}
		_, err = a.commit(ctx, api.DriveChange{Action: api.DriveMakeDirectory, Path: api.RawPath(next)}, nil)
		if err != nil && codeOf(err) != reason.DriveExists.Code() { // Another file of the same directory may be faster.
			return err
		}
	}
	return nil
}

func (a *Access) checkAddedName(name string, kind entry.Kind) error {
	if a.share.Kind != command.ShareLink || !a.share.UploadOnly {
		return errForbidden
	}
	isOneName := id.Path(name).Check() == nil && !strings.ContainsAny(name, `/\`)
	if !isOneName || len(name) > maxAddedName {
		return pathError(reason.DriveInvalidPath, id.Path(name))
	}
	// The name is judged before it gets a number. With one it would pass, and show that the file exists.
	if refusal := a.share.Paths().Check(id.Path(name), kind); refusal.Refuses() {
		return protectedError(refusalText(refusal))
	}
	return nil
}

// checkAddedLength judges a path as if each of its names were taken. A path that is too long only with the
// suffix of a taken name would show that the name exists.
func (a *Access) checkAddedLength(names []string) error {
	return a.look(func(s *sight) error {
		p := s.tree.Path(s.root.ID).Join(strings.Join(names, "/"))
		if len(p)+len(names)*maxSuffix > meta.MaxGuestPath {
			return errTooLong
		}
		return nil
	})
}

// addedDirectory follows names through the directories that the link has made. It never enters the owner's, and
// uses a numbered name instead. If a directory has yet to be made, p is the path for that.
func (s *sight) addedDirectory(names []string) (dir history.Record, p id.Path, exists bool) {
	dir = s.root
	for _, name := range names {
		variant := name
		child := s.child(dir, variant)
		isTaken := func() bool {
			isOwners := child.IsLive() && !s.uploads.hasMade(s, child.ID)
			return isOwners || s.isReserved(entry.Location{Parent: dir.ID, Name: variant})
		}
		for number := 2; isTaken(); number++ {
			variant = fmt.Sprintf("%s (%d)", name, number)
			child = s.child(dir, variant)
		}
		p = p.Join(variant)
		if !child.IsLive() {
			return history.Record{}, p, false
		}
		p = p.Dir().Join(child.Name) // It may be spelled in the other Unicode form.
		dir = child
	}
	return dir, p, true
}

func splitExtension(name string) (stem, extension string) {
	extension = path.Ext(name)
	if extension == name {
		return name, ""
	}
	return strings.TrimSuffix(name, extension), extension
}

// reserveName returns a variant of name that neither dir nor another upload has.
func (m *memory) reserveName(s *sight, dir history.Record, name string) entry.Location {
	m.mu.Lock()
	defer m.mu.Unlock()
	stem, extension := splitExtension(name)
	isTaken := func(at entry.Location) bool {
		isInUse := m.adding[at] || s.child(dir, at.Name).IsLive()
		return isInUse || s.isReserved(at) || meta.MakesSidecar(s.tree, at, entry.File)
	}
	at := entry.Location{Parent: dir.ID, Name: name}
	for number := 2; isTaken(at); number++ {
		suffix := fmt.Sprint(number)
		if number > numberedNames {
			suffix = strings.ToLower(rand.Text()[:randomSuffix])
		}
		at.Name = stem + " (" + suffix + ")" + extension
	}
	m.adding[at] = true
	return at
}

func (m *memory) releaseName(at entry.Location) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.adding, at)
}
