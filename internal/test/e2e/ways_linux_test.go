package e2e

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// savingProgram is a row of the table that holds for every way of saving.
type savingProgram struct {
	name, needs string
	// script runs in an empty directory. check must then print want in a copy of what has reached the desktop.
	script, check, want string
	// refusedByWebDAV is set if a login may not save what the script writes. Only mustNotArrive then holds.
	refusedByWebDAV bool
}

const (
	saveInVim = `echo one > note
		vim -es -u NONE -i NONE -c "set swapfile %s" -c s/one/two/ -c w -c s/two/three/ -c wq note`
	showNote  = "ls -A; cat note"
	addRows   = `"create table t(x)" "insert into t select randomblob(3000) from generate_series(1, 30)"`
	countRows = `ls -A; sqlite3 app.db "pragma integrity_check" "select count(*) from t"`
	// dieInTransaction makes sqlite3 write half a transaction, sync it, and be killed.
	dieInTransaction = ` "pragma cache_size=1" begin "insert into t select x from t" ` +
		`'.shell sync app.db*; kill -9 $PPID' || :`
	allRows  = "app.db\nok\n30\n"
	lastNote = "note\nthree\n"
)

var savingPrograms = []savingProgram{
	{name: "vim in place", needs: "vim", script: fmt.Sprintf(saveInVim, "writebackup backupcopy=yes"),
		check: showNote, want: lastNote},
	{name: "vim by renaming", needs: "vim", script: fmt.Sprintf(saveInVim, "writebackup backupcopy=no"),
		check: showNote, want: lastNote},
	{name: "sed", needs: "sed", script: "echo one > note; sed -i s/one/two/ note; sed -i s/two/three/ note",
		check: showNote, want: lastNote},
	// These two pause, so that their temporary files reach the folder even through a cache.
	{name: "like KeePass", needs: "mv", check: showNote, want: lastNote,
		script: "echo one > note; echo three > note.tmp; sleep 1; rm note; mv note.tmp note"},
	{name: "like Excel", needs: "mv", check: showNote, want: lastNote,
		script: `echo one > note; echo me > '~$note'; echo three > 5A3F1C00; sleep 1
			mv note 7B2E9D11.tmp; mv 5A3F1C00 note; rm 7B2E9D11.tmp '~$note'`},
	{name: "sqlite3 with a journal", needs: "sqlite3", script: "sqlite3 app.db " + addRows,
		check: countRows, want: allRows},
	{name: "sqlite3 with a journal that stays", needs: "sqlite3",
		script: `sqlite3 app.db "pragma journal_mode=persist" ` + addRows, check: countRows, want: allRows},
	{name: "sqlite3 with a WAL", needs: "sqlite3", script: `sqlite3 app.db "pragma journal_mode=wal" ` + addRows,
		check: countRows, want: allRows},
	{name: "sqlite3 killed with a journal", needs: "sqlite3", script: "sqlite3 app.db " + addRows + dieInTransaction,
		check: countRows, want: allRows, refusedByWebDAV: true},
	{name: "sqlite3 killed with a WAL", needs: "sqlite3",
		script: `sqlite3 app.db "pragma journal_mode=wal" ` + addRows + dieInTransaction,
		check:  countRows, want: allRows, refusedByWebDAV: true},
	{name: "git", needs: "git", refusedByWebDAV: true,
		script: `git init -q; echo one > note; git add note; git commit -qm one; git gc -q
			echo two > note; git commit -qam two; touch .git/index.lock`,
		check: "git fsck --no-dangling; git status --short; git log --format=%s", want: "two\none\n"},
}

// mustNotArrive matches SQLite's sidecars, Git's locks and conflict copies.
var mustNotArrive = regexp.MustCompile(`-(wal|shm|journal)$|\.lock$|conflict`)

// TestEveryWayOfSaving runs the same programs on a laptop that syncs a folder, mounts it, or uses WebDAV.
func TestEveryWayOfSaving(t *testing.T) {
	ways := map[string]func(*mountTest) (dir string){
		"synced": func(m *mountTest) string {
			addFolder(m.t, m.ctx, m.laptop)
			return m.laptop.Tree
		},
		"mount": func(m *mountTest) string {
			m.mount()
			return m.point
		},
		"WebDAV": (*mountTest).mountWebDAV,
	}
	for way, open := range ways {
		t.Run(way, func(t *testing.T) {
			m := newMountTest(t, nil)
			root := open(m)
			for _, p := range savingPrograms {
				t.Run(p.name, func(t *testing.T) {
					row := *m
					row.t = t
					row.checkProgram(p, root, way == "WebDAV" && p.refusedByWebDAV)
				})
			}
			lockstep(t, m.ctx, m.desktop, 0, "wait")
			must(t, filepath.WalkDir(m.desktop.Tree, func(path string, d fs.DirEntry, err error) error {
				if err == nil && d.Name() == ".lockstep" {
					return fs.SkipDir
				}
				if err == nil && mustNotArrive.MatchString(d.Name()) {
					t.Errorf("%s has arrived", path)
				}
				return err
			}))
		})
	}
}

func (m *mountTest) checkProgram(p savingProgram, root string, isRefused bool) {
	requirePrograms(m.t, p.needs)
	must(m.t, os.Mkdir(filepath.Join(root, p.name), 0o755))
	_, err := runProgram(m.ctx, filepath.Join(root, p.name), "sh", "-ec", p.script)
	if isRefused {
		return
	}
	must(m.t, err)
	m.awaitOutput(p.name, p.check, p.want)
}

// awaitOutput waits until a script prints want in a copy of one of the desktop's directories.
func (m *mountTest) awaitOutput(dir, script, want string) {
	m.t.Helper()
	scratch := m.t.TempDir()
	m.await("the desktop's "+dir, func() error {
		const enterCopy = `rm -rf copy; cp -a "$0" copy; cd copy; `
		got, err := runProgram(m.ctx, scratch, "sh", "-ec", enterCopy+script, treePath(m.desktop, dir))
		if err == nil && got != want {
			return fmt.Errorf("%s prints %q, want %q", script, got, want)
		}
		return err
	})
}

// mountWebDAV has rclone mount a login to the desktop, and returns the mount point.
func (m *mountTest) mountWebDAV() string {
	t := m.t
	requirePrograms(t, "rclone", "fusermount3")
	must(t, m.desktop.Stop(m.ctx))
	config := filepath.Join(m.desktop.Home, "config.toml")
	settings, err := os.ReadFile(config)
	must(t, err)
	must(t, os.WriteFile(config, fmt.Appendf(settings, "\nwebdav_listen = %q\n", freeAddress(t)), 0o600))
	must(t, m.desktop.Start(m.ctx))
	added := lockstep(t, m.ctx, m.desktop, 0, "share", "add", folderName, "rclone", "--webdav", "--write", "--json")
	login := decode[api.ShareInvitation](t, added.Stdout)
	password, err := exec.CommandContext(m.ctx, "rclone", "obscure", "--", login.Password).Output()
	must(t, err)

	must(t, os.Mkdir(m.point, 0o755))
	rclone := exec.CommandContext(m.ctx, "rclone", "mount", ":webdav:", m.point, "--config", "",
		"--webdav-url", login.URL, "--webdav-user", login.User, "--webdav-pass", strings.TrimSpace(string(password)),
		"--cache-dir", t.TempDir(), "--vfs-cache-mode", "writes", "--vfs-write-back", "500ms",
		"--low-level-retries", "1")
	rclone.Stderr = t.Output()
	must(t, rclone.Start())
	t.Cleanup(func() {
		_ = rclone.Process.Kill() // It may have exited.
		_ = rclone.Wait()
	})
	m.await("rclone's mount", func() error {
		const fuseMagic = 0x65735546
		var st syscall.Statfs_t
		if err := syscall.Statfs(m.point, &st); err != nil || st.Type == fuseMagic {
			return err
		}
		return fmt.Errorf("%s is not mounted", m.point)
	})
	return m.point
}

// The laptop commits in its mount while it is cut off, and the desktop commits too. Each repository is a case.
func TestMountMergesConcurrentGitCommits(t *testing.T) {
	m := newMountTest(t, nil)
	requirePrograms(t, "git")
	cases := []struct{ name, inMount, atHome string }{
		{"same branch", "commit train; commit later", "commit home"},
		{"same new branch", "git switch -qc new; commit train; commit later", "git switch -qc new; commit home"},
		{"packed at home", "commit train; commit later", "commit home; git gc -q --prune=now"},
		{"packed in the mount", "commit train; commit later; git gc -q --prune=now", "commit home"},
	}
	git := func(root, name, script string) {
		t.Helper()
		const commit = `commit() { echo $1 > $1; git add $1; git commit -qm $1; }; mkdir -p "$0"; cd "$0"; `
		_, err := runProgram(m.ctx, root, "sh", "-ec", commit+script, name)
		must(t, err)
	}
	for _, c := range cases {
		git(m.desktop.Tree, c.name, "git init -q --template=; commit first")
	}
	lockstep(t, m.ctx, m.desktop, 0, "wait")
	m.run(0, "status", "--linearizable")
	m.mount()
	git(m.point, ".", "find . -type f -exec cat {} + > /dev/null") // The laptop needs the content offline.

	must(t, m.desktop.Stop(m.ctx))
	for _, c := range cases {
		git(m.point, c.name, c.inMount)
	}
	must(t, m.laptop.Stop(m.ctx))
	must(t, m.desktop.Start(m.ctx))
	for _, c := range cases {
		git(m.desktop.Tree, c.name, c.atHome)
	}
	lockstep(t, m.ctx, m.desktop, 0, "wait")
	must(t, m.laptop.Start(m.ctx))

	for _, c := range cases {
		const check = "git fsck --no-dangling; find . -name '*conflict*'; git log --all --format=%s | sort"
		m.awaitOutput(c.name, check, "first\nhome\nlater\ntrain\n")
	}
	if list := conflicts(t, m.ctx, m.desktop); len(list) > 0 {
		t.Errorf("conflicts are open: %+v", list)
	}
}
