package e2e

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// newestAppScript runs a command in the system of Debian unstable that is its first argument. The second is a directory
// that both systems share. It needs a mount namespace of its own, so that the mounts end with the command.
const newestAppScript = `set -e
root=$1 shared=$2
shift 2
mount --rbind /dev "$root/dev"
mount --rbind /proc "$root/proc"
mount -t tmpfs tmp "$root/tmp"
mkdir -p "$root$shared"
mount --bind "$shared" "$root$shared"
exec chroot "$root" "$@"`

// inNewestSystem returns the arguments of unshare that run a command of the newest Nextcloud client. It skips the test
// unless `.ci/soak apps` has installed that client.
func inNewestSystem(t *testing.T, shared string, command ...string) []string {
	t.Helper()
	root := os.Getenv("LOCKSTEP_NEWEST_APP_ROOT")
	if root == "" {
		t.Skip("SKIPPED: LOCKSTEP_NEWEST_APP_ROOT is not set; run .ci/soak apps")
	}
	return append([]string{"--mount", "sh", "-c", newestAppScript, "sh", root, shared}, command...)
}

// newestAppServer is a server on which Sam has her own folder, may write to docs, and may read music.
type newestAppServer struct {
	linkOwner
	origin  string
	music   string // the directory of that folder
	browser webAPI // Sam's
}

func startNewestAppServer(t *testing.T) newestAppServer {
	t.Helper()
	testutil.SkipUnlessExtended(t)
	s := newestAppServer{music: t.TempDir()}
	s.linkOwner = newLinkOwner(t, testContext(t, 8*time.Minute), map[string]string{"plan.txt": "ours"})
	must(t, os.WriteFile(filepath.Join(s.music, "song.txt"), []byte("la la"), 0o644))
	s.expectWords(0, "machine set a server=true")
	s.expectWords(0, "folder add "+s.music+" --name music")
	s.expectWords(0, "wait")
	added := decode[api.AddedPerson](t, s.output("person add Sam --write docs --read music --limit 2GB --json"))
	user := s.signUp(added.Pairing.URL, "pair", map[string]string{"code": added.Pairing.Code})
	s.browser = user.webAPI
	s.origin = "http://" + user.Address
	return s
}

func (s newestAppServer) addApp() api.Pairing {
	return decode[api.Pairing](s.t, s.output("device add laptop --person sam --app --json"))
}

// expectStored checks the content of FOLDER:PATH.
func (s newestAppServer) expectStored(file string, want []byte) {
	s.t.Helper()
	got := lockstep(s.t, s.ctx, s.node, 0, "history", "cat", file+"@head").Stdout
	if got != string(want) {
		s.t.Errorf("%s has %d bytes that start with %.40q, want %d that start with %.40q", file, len(got), got, len(want), want)
	}
}

// newestAppFiles is a directory that an app syncs.
type newestAppFiles struct {
	t   *testing.T
	dir string
}

func (f newestAppFiles) path(name string) string { return filepath.Join(f.dir, name) }

// write dates the file back, because the desktop client leaves one that has just changed for a later sync.
func (f newestAppFiles) write(name string, content []byte) (modified time.Time) {
	f.t.Helper()
	must(f.t, os.MkdirAll(filepath.Dir(f.path(name)), 0o755))
	must(f.t, os.WriteFile(f.path(name), content, 0o644))
	modified = time.Now().Add(-time.Hour).Truncate(time.Second)
	must(f.t, os.Chtimes(f.path(name), modified, modified))
	return modified
}

func (f newestAppFiles) expect(name string, want []byte) {
	f.t.Helper()
	got, err := os.ReadFile(f.path(name))
	must(f.t, err)
	if string(got) != string(want) {
		f.t.Errorf("%s has %d bytes that start with %.40q, want %d that start with %.40q", name, len(got), got, len(want), want)
	}
}

func (f newestAppFiles) expectGone(name string) {
	f.t.Helper()
	if _, err := os.Lstat(f.path(name)); !os.IsNotExist(err) {
		f.t.Errorf("%s should not exist: %v", name, err)
	}
}

func (f newestAppFiles) expectModified(name string, want time.Time) {
	f.t.Helper()
	info, err := os.Stat(f.path(name))
	must(f.t, err)
	if !info.ModTime().Equal(want) {
		f.t.Errorf("%s was modified at %v, want %v", name, info.ModTime(), want)
	}
}

// newestAppLog is all that a client has printed.
type newestAppLog string

func runNewestApp(t *testing.T, ctx context.Context, env []string, program string, args ...string) newestAppLog {
	t.Helper()
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env = append(os.Environ(), env...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", program, err, out[max(0, len(out)-20_000):])
	}
	return newestAppLog(out)
}

// count returns the number of lines that have all of the parts.
func (l newestAppLog) count(parts ...string) (lines int) {
	for line := range strings.Lines(string(l)) {
		hasAll := true
		for _, part := range parts {
			hasAll = hasAll && strings.Contains(line, part)
		}
		if hasAll {
			lines++
		}
	}
	return lines
}

func TestNewestApp(t *testing.T) {
	home := t.TempDir()
	env := []string{"HOME=" + home, "LC_ALL=C.UTF-8"}
	t.Log(runNewestApp(t, t.Context(), env, "unshare", inNewestSystem(t, home, "nextcloudcmd", "--version")...))
	s := startNewestAppServer(t)
	app := s.addApp()
	sync := func(f newestAppFiles) newestAppLog {
		t.Helper()
		must(t, os.MkdirAll(f.dir, 0o755))
		s.expectWords(0, "wait")
		command := inNewestSystem(t, home, "nextcloudcmd", "--non-interactive", "-u", app.User, "-p", app.Password, f.dir, s.origin)
		log := runNewestApp(t, s.ctx, env, "unshare", command...)
		s.expectWords(0, "wait")
		return log
	}
	first := newestAppFiles{t, filepath.Join(home, "first")}
	second := newestAppFiles{t, filepath.Join(home, "second")}
	onServer := newestAppFiles{t, s.node.Tree}

	t.Log("files go both ways, and a large one goes in chunks")
	const letter, film = "Letters/Zoë + 100% #1.txt", "docs/Zoë + 100% #1.mp4"
	large := randomBytes(1, 110<<20) // The client sends up to 100 MiB in one piece.
	first.write(letter, []byte("dear Zoë"))
	modified := first.write(film, large)
	log := sync(first)
	if chunks := log.count(`"PUT"`, "/dav/uploads/"); chunks < 2 {
		t.Errorf("the client has sent %d chunks:\n%s", chunks, log)
	}
	first.expect("docs/plan.txt", []byte("ours"))
	first.expect("music/song.txt", []byte("la la"))
	s.expectStored("sam:"+letter, []byte("dear Zoë"))
	onServer.expectModified(filepath.Base(film), modified)
	sync(second)
	second.expect(film, large)
	second.expectModified(film, modified)

	t.Log("chunks replace a file")
	large = append(large, "the end"...)
	first.write(film, large)
	sync(first)
	onServer.expect(filepath.Base(film), large)
	sync(second)

	t.Log("a rename transfers no content, on either side")
	must(t, os.Rename(first.path(film), first.path("docs/film.mp4")))
	must(t, os.Rename(first.path("Letters"), first.path("Post")))
	log = sync(first) + sync(second)
	if log.count(`"MOVE"`) != 2 || log.count(`"PUT"`) > 0 || log.count(`"GET"`, "/dav/files/") > 0 {
		t.Errorf("want two moves and no transfers:\n%s", log)
	}
	second.expect("docs/film.mp4", large)
	second.expect("Post/"+filepath.Base(letter), []byte("dear Zoë"))
	second.expectGone(film)
	second.expectGone("Letters")

	t.Log("a deletion spreads")
	must(t, os.Remove(second.path("docs/film.mp4")))
	sync(second)
	sync(first)
	first.expectGone("docs/film.mp4")
	onServer.expectGone("film.mp4")

	t.Log("a read-only folder stays as it is, and the client keeps what it cannot upload")
	info, err := os.Stat(first.path("music/song.txt"))
	must(t, err)
	if info.Mode()&0o200 != 0 {
		t.Errorf("a file that Sam can only read has the mode %v", info.Mode())
	}
	must(t, os.Remove(first.path("music/song.txt"))) // Root can.
	sync(first)
	first.expect("music/song.txt", []byte("la la"))
	first.write("music/mine.txt", []byte("my song"))
	sync(first)
	first.expect("music/mine.txt", []byte("my song"))
	music := newestAppFiles{t, s.music}
	music.expect("song.txt", []byte("la la"))
	music.expectGone("mine.txt")
}

func TestNewestAppRclone(t *testing.T) {
	requirePrograms(t, "rclone")
	s := startNewestAppServer(t)
	app := s.addApp()
	t.Log(runNewestApp(t, s.ctx, nil, "rclone", "--version"))
	password, err := exec.CommandContext(s.ctx, "rclone", "obscure", app.Password).Output()
	must(t, err)
	env := []string{
		"RCLONE_CONFIG=", "RCLONE_WEBDAV_VENDOR=nextcloud", "RCLONE_WEBDAV_URL=" + s.origin + "/remote.php/dav/files/" + app.User,
		"RCLONE_WEBDAV_USER=" + app.User, "RCLONE_WEBDAV_PASS=" + strings.TrimSpace(string(password)),
		"RCLONE_WEBDAV_NEXTCLOUD_CHUNK_SIZE=1Mi",
		// A second attempt would hide a failure.
		"RCLONE_RETRIES=1", "RCLONE_LOW_LEVEL_RETRIES=1",
	}
	rclone := func(args ...string) newestAppLog {
		t.Helper()
		log := runNewestApp(t, s.ctx, env, "rclone", append(args, "--dump=headers")...)
		s.expectWords(0, "wait")
		return log
	}
	const remote, film = ":webdav:docs/trip", "day 1/Zoë + 100% #1.mp4"
	local := newestAppFiles{t, t.TempDir()}
	onServer := newestAppFiles{t, treePath(s.node, "trip")}

	t.Log("copy, with chunks")
	large := randomBytes(2, 3<<20+1)
	modified := local.write(film, large)
	local.write("notes.txt", []byte("first"))
	local.write("old.txt", []byte("old"))
	local.write("empty", nil)
	log := rclone("copy", local.dir, remote)
	if chunks := log.count("PUT /remote.php/dav/uploads/"); chunks != 4 {
		t.Errorf("rclone has sent %d chunks, want 4:\n%s", chunks, log)
	}
	onServer.expect(film, large)
	onServer.expectModified(film, modified)
	rclone("check", "--download", local.dir, remote)
	rclone("check", local.dir, remote)
	if log = rclone("sync", local.dir, remote); log.count("PUT /") > 0 {
		t.Errorf("rclone has sent files again:\n%s", log)
	}

	t.Log("sync an edit, a replacement in chunks, a deletion and a new time")
	large = randomBytes(3, 2<<20)
	local.write(film, large)
	local.write("notes.txt", []byte("second"))
	must(t, os.Remove(local.path("old.txt")))
	earlier := modified.Add(-24 * time.Hour)
	must(t, os.Chtimes(local.path("empty"), earlier, earlier))
	rclone("sync", local.dir, remote)
	rclone("check", "--download", local.dir, remote)
	onServer.expectGone("old.txt")
	onServer.expectModified("empty", earlier)

	t.Log("move and copy on the server, and sync back")
	rclone("moveto", remote+"/notes.txt", remote+"/day 1/notes.txt")
	rclone("copyto", remote+"/day 1/notes.txt", remote+"/copy.txt")
	rclone("sync", remote, local.dir)
	local.expect("day 1/notes.txt", []byte("second"))
	local.expect("copy.txt", []byte("second"))
	local.expectGone("notes.txt")

	if log = rclone("about", ":webdav:"); log.count("Free:") != 1 {
		t.Errorf("rclone shows no free space:\n%s", log)
	}
}
