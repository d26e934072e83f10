package foldertest

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"testing/synctest"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/memfs"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// Edit changes the disk as the user. Nothing is fsynced unless the script says so. Semicolons separate
// its commands:
//
//	write WORD...     create or overwrite entries, with their parents
//	rm PATH...        remove trees
//	mv FROM TO
//	chmod MODE PATH
//	fsync PATH...     "." is the root
func (f *Folder) Edit(script string) {
	f.t.Helper()
	synctest.Wait() // A scan that is due at this instant would see only part of the script.
	for line := range strings.SplitSeq(script, ";") {
		words := strings.Fields(line)
		if len(words) == 0 {
			continue
		}
		if err := runCommand(f.Disk.Root(), words[0], words[1:]); err != nil {
			f.t.Fatalf("%s: %v", line, err)
		}
	}
}

func runCommand(disk *memfs.FS, name string, args []string) error {
	switch name {
	case "mv":
		return disk.Rename(id.Path(args[0]), id.Path(args[1]), vfs.Replace)
	case "chmod":
		mode, err := strconv.ParseUint(args[0], 8, 32)
		if err != nil {
			return err
		}
		return disk.Chmod(id.Path(args[1]), uint32(mode))
	}
	command := map[string]func(*memfs.FS, string) error{"write": write, "rm": remove, "fsync": fsync}[name]
	if command == nil {
		return fmt.Errorf("unknown command %q", name)
	}
	for _, arg := range args {
		if err := command(disk, arg); err != nil {
			return err
		}
	}
	return nil
}

func write(disk *memfs.FS, word string) error {
	if p, text, ok := strings.Cut(word, "="); ok {
		return writeFile(disk, id.Path(p), text)
	}
	if p, target, ok := strings.Cut(word, "->"); ok {
		return disk.Symlink(target, id.Path(p))
	}
	return vfs.Mkdirs(disk, id.Path(strings.TrimSuffix(word, "/")))
}

func writeFile(disk *memfs.FS, p id.Path, text string) error {
	if err := vfs.Mkdirs(disk, p.Dir()); err != nil {
		return err
	}
	h, err := disk.Reopen(p)
	if errors.Is(err, fs.ErrNotExist) {
		h, err = disk.Create(p, 0o644)
	}
	if err != nil {
		return err
	}
	defer h.Close()
	if err := h.Truncate(0); err != nil {
		return err
	}
	_, err = h.WriteAt([]byte(text), 0)
	return err
}

func remove(disk *memfs.FS, path string) error {
	p := id.Path(path)
	st, err := disk.Lstat(p)
	if err != nil {
		return err
	}
	if st.Kind != vfs.Dir {
		return disk.Unlink(p)
	}
	names, err := disk.ReadDir(p)
	if err != nil {
		return err
	}
	for _, name := range names {
		if err := remove(disk, string(p.Join(name))); err != nil {
			return err
		}
	}
	return disk.Rmdir(p)
}

func fsync(disk *memfs.FS, path string) error {
	if path == "." {
		return disk.SyncDir("")
	}
	p := id.Path(path)
	st, err := disk.Lstat(p)
	if err != nil {
		return err
	}
	if st.Kind == vfs.Dir {
		return disk.SyncDir(p)
	}
	h, err := disk.Open(p)
	if err != nil {
		return err
	}
	defer h.Close()
	return h.Sync()
}

// Files returns the tree on disk below dir in sorted order, without the folder's reserved directory.
func (f *Folder) Files(dir id.Path) string {
	f.t.Helper()
	words := f.list(dir)
	slices.Sort(words)
	return strings.Join(words, " ")
}

func (f *Folder) list(dir id.Path) (words []string) {
	f.t.Helper()
	disk := f.Disk.Root()
	names, err := disk.ReadDir(dir)
	f.Must(err)
	for _, name := range names {
		p := dir.Join(name)
		if p == id.ReservedName {
			continue
		}
		st, err := disk.Lstat(p)
		f.Must(err)
		switch st.Kind {
		case vfs.Dir:
			words = append(words, string(p)+"/")
			words = append(words, f.list(p)...)
		case vfs.Symlink:
			target, err := disk.Readlink(p)
			f.Must(err)
			words = append(words, string(p)+"->"+target)
		default:
			h, err := disk.Open(p)
			f.Must(err)
			data, err := io.ReadAll(h)
			f.Must(errors.Join(err, h.Close()))
			words = append(words, FileWord(p, data))
		}
	}
	return words
}
