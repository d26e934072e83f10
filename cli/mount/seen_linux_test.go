package mount

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

func (m *mounted) read(name string) {
	m.t.Helper()
	_, err := os.ReadFile(m.at(name))
	m.must(err)
}

func TestAnotherReaderDoesNotHideAConflict(t *testing.T) {
	for name, replace := range map[string]func(*mounted){
		"truncated": func(m *mounted) { m.write("note", "mine\x00") },
		"renamed": func(m *mounted) {
			m.write("new", "mine\x00")
			m.must(os.Rename(m.at("new"), m.at("note")))
		},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMounted(t)
			m.writeElsewhere("note", "old\x00")
			m.read("note")
			m.writeElsewhere("note", "theirs\x00")
			m.must(exec.Command("cat", m.at("note")).Run())
			replace(m)
			m.wait()
			m.wantContents(m.synced, "mine\x00", "theirs\x00")

			m.root.invalidateAll()
			numbers := make(map[uint64]bool)
			for name := range m.files(m.point) {
				numbers[m.inode(name)] = true
			}
			if len(numbers) != 2 {
				t.Errorf("the file and its conflict copy have the inode numbers %v", numbers)
			}
		})
	}
}

func TestOverwritingWhatWasSeenIsNoConflict(t *testing.T) {
	m := newMounted(t)
	m.writeElsewhere("note", "old\x00")
	m.read("note")
	m.writeElsewhere("note", "theirs\x00")
	m.read("note")
	m.write("note", "first\x00")
	m.must(exec.Command("sh", "-c", `echo second > "$0"`, m.at("note")).Run())
	m.write("note", "third\x00")
	m.wantSynced(map[string]string{"note": "third\x00"})
}

func TestListingAnswersLookups(t *testing.T) {
	const files = 500
	m := newMounted(t)
	m.must(os.Mkdir(filepath.Join(m.synced, "dir"), 0o755))
	for i := range files {
		m.must(os.WriteFile(filepath.Join(m.synced, "dir", fmt.Sprint(i)), nil, 0o644))
	}
	m.wait()
	stats := m.countCalls(api.OpDriveStat.Operation)
	m.until("a listing needs few calls", func() bool { // The watch may still be reporting the files.
		m.root.invalidateAll()
		stats.Store(0)
		entries, err := os.ReadDir(m.at("dir"))
		m.must(err)
		for _, entry := range entries {
			_, err := entry.Info()
			m.must(err)
		}
		return stats.Load() < files/10
	})
	m.must(os.Remove(m.at("dir/99")))
	_, err := os.Stat(m.at("dir/99"))
	m.wantError(err, os.ErrNotExist)
}

func TestLookupsInOrderFetchPages(t *testing.T) {
	const files = 500
	m := newMounted(t)
	name := func(i int) string { return fmt.Sprintf("%03d", i) }
	for i := range files {
		m.must(os.WriteFile(filepath.Join(m.synced, name(i)), nil, 0o644))
	}
	m.wait()
	lists := m.countCalls(api.OpDriveList.Operation)
	for i := files - 1; i >= 0; i -= 10 {
		_, err := os.Stat(m.at(name(i)))
		m.must(err)
	}
	if lists.Load() > 0 {
		t.Errorf("lookups in another order fetched %d pages", lists.Load())
	}
	stats := m.countCalls(api.OpDriveStat.Operation)
	m.until("lookups in order need few calls", func() bool { // The watch may still be reporting the files.
		m.root.invalidateAll()
		stats.Store(0)
		for i := range files {
			_, err := os.Stat(m.at(name(i)))
			m.must(err)
		}
		return stats.Load() < files/10
	})
}

func TestForgottenDirectoriesAreFreed(t *testing.T) {
	m := newMounted(t)
	m.must(os.MkdirAll(m.at("plain/sub"), 0o755))
	m.must(os.MkdirAll(m.at("holding/sub"), 0o755))
	m.write("holding/sub/scratch.tmp", "scratch")
	v := m.root.node.volume
	m.until("only the directories above the held file are left", func() bool {
		for name := range m.root.Children() {
			_ = m.root.NotifyEntry(name) // The kernel may have forgotten it already.
		}
		v.mu.Lock()
		defer v.mu.Unlock()
		return len(v.directories) == 2 && len(m.root.Children()) == 0
	})
	m.wantFiles(m.point, map[string]string{"holding/sub/scratch.tmp": "scratch"})
}
