// Package mounts keeps track of the directories in which `lockstep mount` shows folders.
//
// Each mount has a directory of its own in the home, which its process writes and the daemon reads when it
// is asked for its status. So either can restart without the other, and neither has to poll.
package mounts

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/gofrs/flock"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/atomicfile"
	"github.com/lockstep-sync/lockstep/internal/fileops"
)

// DirName is the entry of the home directory that holds the records.
const DirName = "mounts"

// FilesystemName identifies Lockstep's mounts in the system's table.
const FilesystemName = "lockstep"

// The directories in Record.SpoolDir. A file's place tells what it is, even after the mount was killed.
const (
	// FetchingName has unfinished downloads, and SavedName open files that the folder has. Neither is anybody's work.
	FetchingName = "fetching"
	SavedName    = "saved"
	// WritingName has the files with changes that have yet to be saved.
	WritingName = "writing"
	// UnsavedName has the files that the mount has failed to save.
	UnsavedName = "unsaved"
	// IgnoredName has the files that the folder ignores.
	IgnoredName = "ignored"
)

// The entries of a record's directory.
const (
	infoName    = "mount.json"
	lockName    = "lock"
	problemName = "problem.json"
	spoolName   = "files"
)

// Info is what does not change during a mount.
type Info struct {
	Folder string `json:"folder"`
	// Path is the mount point: absolute, clean and without symlinks.
	Path    api.RawPath `json:"path"`
	History bool        `json:"history"`
	PID     int         `json:"pid"`
}

// Record is the directory of one mount, whose process may have ended.
type Record struct {
	Info
	dir     string
	started time.Time
}

// Records returns the mounts that have a record in home, oldest first. It leaves out those that are still being created.
func Records(home string) []Record {
	entries, _ := os.ReadDir(filepath.Join(home, DirName)) // Most homes have none.
	var all []Record
	for _, e := range entries {
		r := Record{dir: filepath.Join(home, DirName, e.Name())}
		infoPath := filepath.Join(r.dir, infoName)
		stat, err := os.Stat(infoPath)
		if err == nil && readJSON(infoPath, &r.Info) == nil {
			r.started = stat.ModTime()
			all = append(all, r)
		}
	}
	slices.SortStableFunc(all, func(a, b Record) int { return a.started.Compare(b.started) })
	return all
}

func readJSON(path string, v any) error {
	data, err := atomicfile.ReadSmall(path)
	if err != nil {
		return err
	}
	return json.Unmarshal(data, v)
}

// SpoolDir is where the mount keeps the files that are being written, and those that it could not save.
func (r Record) SpoolDir() string { return filepath.Join(r.dir, spoolName) }

// IsRunning reports whether the mount's process is alive.
func (r Record) IsRunning() bool {
	lock := flock.New(filepath.Join(r.dir, lockName), flock.SetFlag(os.O_RDONLY))
	defer lock.Close()
	isFree, err := lock.TryRLock()
	if err != nil {
		return !errors.Is(err, fs.ErrNotExist)
	}
	return !isFree
}

// Describe returns the mount's current state, without the text of its cause. It never touches the mount point.
func (r Record) Describe() api.Mount {
	m := api.Mount{Folder: r.Folder, History: r.History, State: api.MountEnded}
	m.Path, _ = api.EncodePath(string(r.Path))
	switch {
	case r.IsRunning():
		m.State = api.MountActive
		m.PID = r.PID
		m.Cause = r.problem()
	case r.isStale():
		m.State = api.MountStale
		m.Cause = reason.Sayingf("its process has ended, so %s cannot be used", m.Path).
			WithHint("mount the folder again").
			WithActions(action.Shell("lockstep unmount %s", m.Path).If("to clean up instead"))
	}
	unsavedDirs := []string{filepath.Join(r.SpoolDir(), UnsavedName)}
	if m.State != api.MountActive { // Until then, the other files are in use.
		unsavedDirs = append(unsavedDirs, filepath.Join(r.SpoolDir(), WritingName))
		ignored := findFiles(filepath.Join(r.SpoolDir(), IgnoredName))
		m.Ignored = ignored.count
		m.IgnoredDir = ignored.dir
	}
	unsaved := findFiles(unsavedDirs...)
	m.Unsaved = unsaved.count
	m.UnsavedDir = unsaved.dir
	if m.Unsaved == 0 && m.Cause.Is(reason.MountNotSaved) { // A full disk has kept the file from moving.
		m.Unsaved = 1
		m.UnsavedDir = m.Cause.Detail
	}
	return m
}

// problem returns what a running mount has reported. A failed save is over once the user has deleted its data.
func (r Record) problem() *reason.Reason {
	var problem *reason.Reason
	if readJSON(filepath.Join(r.dir, problemName), &problem) != nil {
		return nil // It is being replaced, and the mount will announce that.
	}
	if problem.Is(reason.MountNotSaved) && findFiles(problem.Detail).count == 0 {
		return nil
	}
	return problem
}

// isStale reports whether the mount point of an ended process is still mounted, and not by a later process.
func (r Record) isStale() bool {
	if !IsMounted(string(r.Path)) {
		return false
	}
	home := filepath.Dir(filepath.Dir(r.dir))
	last, _ := LastAt(home, string(r.Path))
	return last.dir == r.dir
}

// LastAt returns the record of the mount that runs at dir, or else of the last one that did.
func LastAt(home, dir string) (last Record, ok bool) {
	for _, r := range Records(home) {
		if string(r.Path) != dir {
			continue
		}
		if r.IsRunning() {
			return r, true
		}
		last = r
		ok = true
	}
	return last, ok
}

// HasFolder reports whether a folder or its history is mounted.
func HasFolder(home, folder string) bool {
	return slices.ContainsFunc(Records(home), func(r Record) bool { return r.Folder == folder && r.IsRunning() })
}

// List describes the mounts that are in use, are stale, or have left files.
func List(home string) []api.Mount {
	var all []api.Mount
	for _, r := range Records(home) {
		if m := r.Describe(); !isFinished(m) {
			all = append(all, m)
		}
	}
	return all
}

func isFinished(m api.Mount) bool {
	return m.State == api.MountEnded && m.Unsaved == 0 && m.Ignored == 0
}

// Tidy deletes the records that List leaves out. It never deletes unsaved or ignored files.
func Tidy(home string) {
	for _, r := range Records(home) {
		if isFinished(r.Describe()) {
			_ = fileops.RemoveAll(r.dir) // What remains is not reported, and the next call tries again.
		}
	}
}

// CheckApart returns an error if dir, which must be absolute and without symlinks, overlaps a mount that is in use.
func CheckApart(home, dir string) error {
	for _, r := range Records(home) {
		if Overlap(dir, string(r.Path)) && r.IsRunning() {
			return fmt.Errorf("%s overlaps the mount of %q at %s; choose a separate directory", dir, r.Folder, r.Path)
		}
	}
	return nil
}

// Overlap reports whether one of two absolute, clean paths is the other or is below it. It compares only
// their text, because looking at a mount point can block.
func Overlap(a, b string) bool {
	const separator = string(filepath.Separator)
	a = strings.TrimSuffix(a, separator) + separator
	b = strings.TrimSuffix(b, separator) + separator
	return strings.HasPrefix(a, b) || strings.HasPrefix(b, a)
}
