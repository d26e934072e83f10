package mount

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/mounts"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
)

// goOffline makes every read of content fail, until goOnline.
func (m *mounted) goOffline() {
	m.onCalls(api.OpDriveRead.Operation, func(func() error) error {
		return reason.Errorf(reason.DriveUnavailable(""), "no machine has the content")
	})
}

func (m *mounted) goOnline() { m.intercept.Store(nil) }

// zeroThroughMapping calls prepare once the kernel has the file, and then zeroes three bytes at offset in a
// way that leaves no call that could return an error.
//
// Another process has the mapping. While munmap waits for the mount, it locks the address space, which the
// goroutines that serve the mount may need to grow.
func (m *mounted) zeroThroughMapping(name string, offset int, prepare func()) {
	m.t.Helper()
	writer := exec.Command(os.Args[0], strconv.Itoa(offset))
	writer.Env = append(os.Environ(), mappedFileEnv+"="+m.at(name))
	writer.Stderr = os.Stderr
	proceed, err := writer.StdinPipe()
	m.must(err)
	defer proceed.Close()
	mapped, err := writer.StdoutPipe()
	m.must(err)
	m.must(writer.Start())
	_, err = mapped.Read(make([]byte, 1))
	m.must(err)
	prepare()
	m.must(proceed.Close())
	m.must(writer.Wait())
}

// mappedFileEnv makes the test program run writeToMapping on the file that it names.
const mappedFileEnv = "LOCKSTEP_TEST_MAPPED_FILE"

func TestMain(m *testing.M) {
	path := os.Getenv(mappedFileEnv)
	if path == "" {
		os.Exit(m.Run())
	}
	if err := writeToMapping(path, os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// writeToMapping maps and closes a file, prints a line, and zeroes three bytes when its input ends.
func writeToMapping(path, offsetArg string) error {
	offset, err := strconv.Atoi(offsetArg)
	if err != nil {
		return err
	}
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	content, err := io.ReadAll(file)
	if err != nil {
		return err
	}
	const access = syscall.PROT_READ | syscall.PROT_WRITE
	memory, err := syscall.Mmap(int(file.Fd()), 0, len(content), access, syscall.MAP_SHARED)
	if err := errors.Join(err, file.Close()); err != nil {
		return err
	}
	fmt.Fprintln(os.Stdout, "mapped")
	if _, err := io.ReadAll(os.Stdin); err != nil {
		return err
	}
	clear(memory[offset : offset+3])
	return syscall.Munmap(memory)
}

func TestOfflineWriteToMappingIsSavedLater(t *testing.T) {
	m := newMounted(t)
	const offset = 100_000
	old := strings.Repeat("x", 3*offset)
	m.writeElsewhere("big", old)
	m.zeroThroughMapping("big", offset, m.goOffline)
	m.until("the file is named", func() bool { return m.problem.Load().Is(reason.MountIncomplete) })
	unsaved := filepath.Join(m.spool, mounts.UnsavedName)
	if len(m.files(unsaved)) != 1 {
		t.Fatalf("the write does not count as unsaved, and the mount reports %q", m.problem.Load())
	}

	// What has not been fetched must not read as zeros.
	direct := m.open("big", os.O_RDONLY|syscall.O_DIRECT)
	_, err := direct.Read(make([]byte, 4096))
	m.wantError(err, syscall.EIO)
	m.must(direct.Close())

	m.goOnline()
	m.until("the problem is over", func() bool { return m.problem.Load() == nil })
	m.wantSynced(map[string]string{"big": old[:offset] + "\x00\x00\x00" + old[offset+3:]})
	m.wantContents(m.spool)
}

func TestIncompleteFileOutlastsTheMount(t *testing.T) {
	m := newMounted(t)
	m.writeElsewhere("note", strings.Repeat("x", 100_000))
	m.zeroThroughMapping("note", 0, m.goOffline)
	m.until("the file is named", func() bool { return m.problem.Load().Is(reason.MountIncomplete) })
	m.unmount()
	kept := m.files(m.spool)
	if len(kept) != 1 {
		t.Fatalf("%d files are kept", len(kept))
	}
	for name, content := range kept {
		isMarked := strings.HasPrefix(name, mounts.UnsavedName) && strings.HasSuffix(name, "note.incomplete")
		if !isMarked || !strings.HasPrefix(content, "\x00\x00\x00x") {
			t.Errorf("%s has %.10q", name, content)
		}
	}
}

func TestDeletingAnIncompleteFileGivesUpTheWrite(t *testing.T) {
	m := newMounted(t)
	old := strings.Repeat("x", 100_000)
	m.writeElsewhere("note", old)
	m.zeroThroughMapping("note", 0, m.goOffline)
	m.until("the file is named", func() bool { return m.problem.Load().Is(reason.MountIncomplete) })
	m.must(os.Remove(m.problem.Load().Detail))
	m.until("the file is given up", func() bool { return !m.problem.Load().Is(reason.MountIncomplete) })
	m.goOnline()
	m.until("the mount shows the saved version", func() bool {
		data, err := os.ReadFile(m.at("note"))
		return err == nil && string(data) == old
	})
}

func TestLostWriteToMappingStaysReported(t *testing.T) {
	m := newMounted(t)
	m.writeElsewhere("note", "old text")
	obstacle := filepath.Join(m.spool, mounts.FetchingName)
	m.zeroThroughMapping("note", 0, func() { m.must(os.WriteFile(obstacle, nil, 0o600)) })
	m.until("the loss is reported", func() bool { return m.problem.Load().Is(reason.MountWriteLost) })
	m.must(os.Remove(obstacle))
	m.must(os.Chmod(m.at("note"), 0o600))
	if problem := m.problem.Load(); !problem.Is(reason.MountWriteLost) {
		t.Errorf("the mount reports %q", problem)
	}
}

// The rename has succeeded by the time that the files are saved, so no program hears of a failure.
func TestFailedSaveBelowARenamedDirectoryIsReported(t *testing.T) {
	m := newMounted(t)
	m.must(os.MkdirAll(m.at("build.tmp/sub"), 0o755))
	m.write("build.tmp/top", "one")
	m.write("build.tmp/sub/deep", "two")
	changes := 0
	m.onCalls(api.OpDriveChange.Operation, func(send func() error) error {
		changes++
		if changes > 1 {
			return reason.Errorf(reason.DriveNoSpace(""), "the disk is full")
		}
		return send()
	})
	m.must(os.Rename(m.at("build.tmp"), m.at("build")))
	if problem := m.problem.Load(); !problem.Is(reason.MountNotSaved) {
		t.Fatalf("the mount reports %q", problem)
	}
	m.wantContents(filepath.Join(m.spool, mounts.UnsavedName), "one", "two")
}
