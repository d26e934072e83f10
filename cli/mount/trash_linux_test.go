package mount

import (
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

const (
	trashFiles = ".Trash-1000/files/"
	trashInfo  = ".Trash-1000/info/"
)

// moveToTrash takes the steps of `gio trash`.
func (m *mounted) moveToTrash(name string) error {
	m.t.Helper()
	m.must(os.MkdirAll(m.at(trashFiles), 0o700))
	m.must(os.MkdirAll(m.at(trashInfo), 0o700))
	info := trashInfo + name + ".trashinfo"
	m.write(info, "")
	m.write(info+".X1Y2Z3", "Path="+name)
	m.must(os.Rename(m.at(info+".X1Y2Z3"), m.at(info)))
	err := os.Rename(m.at(name), m.at(trashFiles+name))
	if err != nil {
		m.must(os.Remove(m.at(info)))
	}
	return err
}

// crashAndMount replaces the mount, without letting it put its files in order.
func (m *mounted) crashAndMount() {
	m.t.Helper()
	m.must(m.server.Unmount())
	m.spool = m.t.TempDir()
	m.mount()
}

// addAlbum creates files that the mount has not seen, and returns them.
func (m *mounted) addAlbum() map[string]string {
	m.must(os.MkdirAll(filepath.Join(m.synced, "album/empty"), 0o755))
	m.must(os.MkdirAll(filepath.Join(m.synced, "album/sub"), 0o755))
	m.must(os.Symlink("1.jpg", filepath.Join(m.synced, "album/link")))
	files := map[string]string{"album/1.jpg": "one", "album/sub/1.jpg": "two", "letter": "text"}
	for name, content := range files {
		m.must(os.WriteFile(filepath.Join(m.synced, name), []byte(content), 0o755))
	}
	m.wait()
	return files
}

func TestTrashSurvivesAndRestores(t *testing.T) {
	m := newMounted(t)
	files := m.addAlbum()
	when := time.Unix(1_000_000_000, 0)
	m.must(os.Chtimes(m.at("album/1.jpg"), when, when))
	m.write("album/sub/ignored.tmp", "scratch")
	m.must(m.moveToTrash("letter"))
	m.must(m.moveToTrash("album"))
	m.wantSynced(nil)
	trashed := map[string]string{
		trashInfo + "letter.trashinfo": "Path=letter", trashInfo + "album.trashinfo": "Path=album",
		trashFiles + "album/sub/ignored.tmp": "scratch",
	}
	for name, content := range files {
		trashed[trashFiles+name] = content
	}
	m.goOffline()
	m.wantFiles(m.point, trashed)
	m.crashAndMount()
	m.wantFiles(m.point, trashed)
	m.unmount()
	m.wantContents(m.spool)
	m.mount()
	m.wantFiles(m.point, trashed)

	m.goOnline()
	for _, name := range []string{"letter", "album"} {
		m.must(os.Rename(m.at(trashFiles+name), m.at(name)))
		m.must(os.Remove(m.at(trashInfo + name + ".trashinfo")))
	}
	m.wantSynced(files)
	info, err := os.Stat(filepath.Join(m.synced, "album/link"))
	m.must(err)
	if info.Mode() != 0o755 || !info.ModTime().Equal(when) {
		t.Errorf("restored with mode %v and time %v", info.Mode(), info.ModTime())
	}
	m.must(syscall.Rmdir(m.at("album/empty")))
	m.wantContents(m.spool, "scratch")
	m.crashAndMount()
	m.must(syscall.Rmdir(m.at(trashFiles)))
	m.must(syscall.Rmdir(m.at(trashInfo)))
}

func TestEmptyingTheTrash(t *testing.T) {
	m := newMounted(t)
	m.addAlbum()
	m.must(m.moveToTrash("album"))
	open := m.open(trashFiles+"album/1.jpg", os.O_RDONLY)
	// GNOME moves things aside before it deletes them.
	m.must(os.Mkdir(m.at(".Trash-1000/expunged"), 0o700))
	m.must(os.Rename(m.at(trashFiles+"album"), m.at(".Trash-1000/expunged/1")))
	m.wantFiles(m.trash, m.withPrefix(".Trash-1000/", m.files(m.at(".Trash-1000"))))
	m.must(os.RemoveAll(m.at(".Trash-1000")))
	m.wantRange(open, []byte("one"), 0, 10)
	left, err := os.ReadDir(m.trash)
	m.must(err)
	if len(left) > 0 {
		t.Errorf("the disk still has %v", left)
	}
}

func (m *mounted) withPrefix(prefix string, files map[string]string) map[string]string {
	all := make(map[string]string)
	for name, content := range files {
		all[prefix+name] = content
	}
	return all
}

func TestNothingIsTrashedWithoutItsContent(t *testing.T) {
	m := newMounted(t)
	files := m.addAlbum()
	m.onCalls(api.OpDriveRead.Operation, func(send func() error) error {
		m.goOffline() // After the first file.
		return send()
	})
	m.wantError(m.moveToTrash("album"), syscall.EIO)
	m.wantError(m.moveToTrash("letter"), syscall.EIO)
	m.goOnline()
	m.wantSynced(files)
	m.wantFiles(m.point, files)
	m.wantContents(m.trash)
	m.wantContents(m.spool)
}

func TestTrashingSparesWhatArrivesMeanwhile(t *testing.T) {
	m := newMounted(t)
	files := m.addAlbum()
	files["album/new"] = "unseen"
	arrive := sync.OnceFunc(func() {
		m.must(os.WriteFile(filepath.Join(m.synced, "album/new"), []byte("unseen"), 0o644))
		m.wait()
	})
	m.onCalls(api.OpDriveRead.Operation, func(send func() error) error {
		arrive()
		return send()
	})
	m.wantError(m.moveToTrash("album"), syscall.EBUSY)
	m.wantSynced(files)
	m.wantContents(m.trash)
}
