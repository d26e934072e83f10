package vfs

import (
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/windows"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// openExclusively opens a file as many editors do to save it.
func openExclusively(dir, name string) (*os.File, error) {
	path := filepath.Join(dir, name)
	h, err := windows.CreateFile(windows.StringToUTF16Ptr(path), windows.GENERIC_WRITE, 0, nil, windows.OPEN_EXISTING, 0, 0)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(h), path), nil
}

func TestReaderYieldsToExclusiveSave(t *testing.T) {
	f, dir := openTest(t)
	writeFile(t, f, "file", "old", false)
	h, err := f.Open("file")
	must(t, err)
	defer h.Close()
	before, err := h.Stat()
	must(t, err)
	_, err = h.Read(make([]byte, 1))
	must(t, err)
	must(t, h.Sync())

	editor, err := openExclusively(dir, "file")
	must(t, err)
	_, err = editor.WriteString("saved")
	must(t, err)
	_, err = h.Read(make([]byte, 1))
	checkIs(t, err, ErrChanged)
	checkIs(t, KeepOpen(h), ErrBusy)
	must(t, editor.Close())
	if after, err := h.Stat(); err != nil || after.Same(before) {
		t.Errorf("the stat does not show the save: %+v, %v", after, err)
	}

	must(t, KeepOpen(h))
	_, err = openExclusively(dir, "file")
	checkIs(t, err, windows.ERROR_SHARING_VIOLATION)
	if rest, err := io.ReadAll(h); err != nil || string(rest) != "aved" {
		t.Errorf("read %q, %v", rest, err)
	}
}

// Wine never returns the second status, which Windows has for a file that is deleted but still open.
func TestDeletedFileIsGoneAndNotDenied(t *testing.T) {
	for _, status := range []windows.NTStatus{windows.STATUS_DELETE_PENDING, windows.STATUS_FILE_DELETED} {
		checkIs(t, portableError(status), os.ErrNotExist)
	}
}

func TestRenameAndUnlinkOutlastVirusScanner(t *testing.T) {
	f, dir := openTest(t)
	for name, change := range map[id.Path]func() error{
		"renamed":  func() error { return f.Rename("renamed", "other", NoReplace) },
		"replaced": func() error { return f.Rename("source", "replaced", Replace) },
		"deleted":  func() error { return f.Unlink("deleted") },
	} {
		lockPatience = new(patience)
		writeFile(t, f, name, "new", false)
		if name == "replaced" {
			writeFile(t, f, "source", "new", false)
		}
		scanner, err := openExclusively(dir, string(name))
		must(t, err)
		time.AfterFunc(300*time.Millisecond, func() { scanner.Close() })
		must(t, change())
	}
}

func TestLongLocksDoNotStallEveryAttempt(t *testing.T) {
	var p patience
	check := func(what string, age, later, want time.Duration) {
		now := time.Now().Add(later)
		if got := p.limit(now.Add(-age), now); got != want {
			t.Errorf("%s: the limit is %v, want %v", what, got, want)
		}
	}
	check("old file", time.Hour, 0, briefWait)
	p.retry(Stat{}, func() bool { return true })
	check("new file", time.Second, 0, longWait)
	p.giveUp(longWait)
	check("new file after a long wait", time.Second, 0, briefWait)
	check("new file much later", time.Second, time.Hour, longWait)
}

// Many programs save by moving a new file over the old one, which Windows refuses while that has any handle.
func TestReaderYieldsToReplacingSave(t *testing.T) {
	f, dir := openTest(t)
	writeFile(t, f, "file", "old", false)
	writeFile(t, f, "file.new", "saved", false)
	h, err := f.Open("file")
	must(t, err)
	defer h.Close()
	_, err = h.Read(make([]byte, 1))
	must(t, err)
	must(t, h.Sync())

	must(t, os.Rename(filepath.Join(dir, "file.new"), filepath.Join(dir, "file")))
	_, err = h.Read(make([]byte, 1))
	checkIs(t, err, ErrChanged)
	_, err = h.Stat()
	checkIs(t, err, ErrChanged)
	_, err = h.Lease()
	checkIs(t, err, ErrChanged)
	checkIs(t, KeepOpen(h), ErrChanged)
}

func TestLeasedFileIsFollowedThroughRenames(t *testing.T) {
	f, _ := openTest(t)
	writeFile(t, f, "file", "old", false)
	h, err := f.Open("file")
	must(t, err)
	defer h.Close()
	lease, err := h.Lease()
	must(t, err)
	lease.Release()

	must(t, f.Rename("file", "moved", NoReplace))
	writeFile(t, f, "file", "other", false)
	// The content cannot be checked, because Wine opens a renamed file again by its old name.
	if st, err := h.Stat(); err != nil || st.Size != int64(len("old")) {
		t.Errorf("the stat is %+v, %v", st, err)
	}
}
