package cli_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
)

// frozenArchive describes an archive in testdata/frozen, whose README.md gives the layout.
type frozenArchive struct {
	name     string
	machines []string
	backups  []string // the entries of the directory "backups" that hold one
	tagged   int      // the revision with the tag "start"
	shares   bool     // there is a guest, a link and a login
	person   bool     // there is a person with a device
}

var frozenArchives = []frozenArchive{
	{name: "format-1", machines: []string{"a", "b"}, backups: []string{"file"}, tagged: 1},
	{name: "0.2.0-stopped", machines: []string{"a", "b"}, tagged: 3},
	{name: "0.2.0", machines: []string{"a", "b"}, backups: []string{"file", "bucket"}, tagged: 2},
	{name: "0.4.0", machines: []string{"a", "b", "c"}, backups: []string{"file", "disk"}, tagged: 1, shares: true},
	{name: "0.4.0-upgrading", machines: []string{"a", "b"}, backups: []string{"disk"}, tagged: 1},
	{name: "0.5.0", machines: []string{"a", "b"}, backups: []string{"disk"}, tagged: 1, shares: true, person: true},
}

// TestFrozen opens the homes and the backups that earlier releases wrote. It must keep passing with the same archives.
func TestFrozen(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("the archives were written on Linux")
	}
	t.Parallel()
	for _, archive := range frozenArchives {
		t.Run(archive.name+"/homes", func(t *testing.T) {
			t.Parallel()
			archive.testHomes(t)
		})
		for _, kind := range archive.backups {
			t.Run(archive.name+"/"+kind, func(t *testing.T) {
				t.Parallel()
				archive.testBackup(t, kind)
			})
		}
	}
}

func (f frozenArchive) testHomes(t *testing.T) {
	c := unpackOldCluster(t, f.name)
	if slices.Contains(f.backups, "bucket") {
		c.serveBucket()
	}
	saved := c.tree("b/docs")

	start := c.start
	if c.isFormat1 { // A converted machine does nothing until it has rejoined the first.
		start = func(name string) { c.up(name, "a") }
		start("b")
	} else {
		t.Log("history is readable without a quorum")
		start("b")
		f.checkHistory(c, "b", "log.json")
	}

	t.Log("the log is applied, and the queued saves are committed")
	others := slices.DeleteFunc(slices.Clone(f.machines), func(name string) bool { return name == "b" })
	for _, name := range others {
		start(name)
	}
	c.waitForTree(saved, f.machines...)
	for _, name := range others {
		f.checkHistory(c, name, "log.json")
	}
	for i, want := range []string{"queued, then replaced\n", "queued last\n"} {
		c.checkVersion("a", fmt.Sprintf("docs:letters/letter@%d", len(c.oracle("log.json"))+1+i), want)
	}

	t.Log("syncing goes on")
	c.checkSaves(f.machines...)
	if f.shares {
		c.checkShares()
	}
	if f.person {
		c.checkPerson("a", "active")
		c.checkDownload("device.json", "diary", "private")
	}
	for _, kind := range f.backups {
		if kind != "file" {
			c.eventually("a", "backup", "test", "safe", "--key-file", c.path("backups", "key"))
		}
	}

	t.Log("a new machine derives the same history")
	var invite api.Invite
	c.check(json.Unmarshal([]byte(c.run("a", "invite", "--json")), &invite))
	c.prepare("new")
	c.check(os.Mkdir(c.path("new", "docs"), 0o755))
	c.run("new", "machine", "join", invite.Token, "--name", "new", "--listen", "127.0.0.1:0")
	c.start("new")
	c.eventually("new", "folder", "add", c.path("new", "docs"), "--name", "docs")
	c.waitForTree(c.tree("a/docs"), "new")
	f.checkHistory(c, "new", "log.json")
	for _, name := range f.machines {
		c.run(name, "history", "verify")
	}
}

func (f frozenArchive) testBackup(t *testing.T, kind string) {
	c := unpackOldCluster(t, f.name)
	source := []string{c.path("backups", kind)}
	if kind == "bucket" {
		source = []string{"s3://bucket", "--endpoint", c.serveBucket(), "--region", "us-east-1"}
	}
	if kind != "file" {
		source = append(source, "--key-file", c.path("backups", "key"))
	}
	c.prepare("new")
	// Without this address book, the daemon would look for the other machines at the ports in the backup.
	c.check(os.WriteFile(c.path("new", "home", "addresses.json"), c.read(c.path("a", "home", "addresses.json")), 0o600))
	// So would the recovery without --read-only. The new machine takes the backup over afterwards instead.
	c.run("new", append([]string{"backup", "recover", "--read-only", "--to", c.path("new"), "--listen", "127.0.0.1:0"}, source...)...)
	c.start("new")
	c.waitForTree(c.tree(fmt.Sprint("want/", len(c.oracle("backup-log.json")))), "new")
	f.checkHistory(c, "new", "backup-log.json")
	if kind != "file" {
		c.run("new", append([]string{"backup", "add", "safe"}, source...)...)
		c.eventually("new", "backup", "test", "safe", "--key-file", c.path("backups", "key"))
	}
	c.checkSaves("new")
	// A recovery suspends all access, because the backup may not know that some of it was revoked.
	if f.shares {
		c.checkShareStates("new", "suspended")
	}
	if f.person {
		c.checkPerson("new", "suspended")
	}
	c.run("new", "history", "verify")
}

// listed has the fields that identify a revision, a tag or a conflict in the output of --json.
type listed struct {
	Revision                                int
	Time, Node, Hash, Name, ID, Path, State string
}

// oracle returns a list that the old program printed.
func (c oldCluster) oracle(file string) (list []listed) {
	c.check(json.Unmarshal(c.read(c.path("want", file)), &list))
	if len(list) == 0 {
		c.t.Fatalf("%s is empty", file)
	}
	return list
}

// checkList checks that a command lists all of want.
func (c oldCluster) checkList(name string, want []listed, args ...string) {
	c.t.Helper()
	var got []listed
	c.check(json.Unmarshal([]byte(c.eventually(name, append(args, "--json")...)), &got))
	for _, entry := range want {
		matches := func(other listed) bool {
			if c.isFormat1 {
				other.Hash = entry.Hash
			}
			return other == entry
		}
		if !slices.ContainsFunc(got, matches) {
			c.t.Errorf("%v on %s lacks %+v: %+v", args, name, entry, got)
		}
	}
}

// checkHistory compares a machine's history with a log that the old program printed, and reads every revision in it.
func (f frozenArchive) checkHistory(c oldCluster, name, log string) {
	c.t.Helper()
	c.checkList(name, c.oracle(log), "log", "docs")
	for _, want := range c.oracle(log) {
		c.checkRestore(name, fmt.Sprint(want.Revision), want.Revision)
	}
	c.checkRestore(name, "start", f.tagged)
}

// checkRestore restores the folder at a revision or tag, and compares it with an old revision.
func (c oldCluster) checkRestore(name, at string, want int) {
	c.t.Helper()
	to := filepath.Join(name, "restored-"+at)
	c.run(name, "restore", "docs@"+at, "--to", c.path(to))
	if diff := harness.Diff(c.tree(fmt.Sprint("want/", want)), c.tree(to)); len(diff) > 0 {
		c.t.Errorf("docs@%s on %s differs: %s", at, name, harness.Summary(diff))
	}
}

func (c oldCluster) checkVersion(name, version, want string) {
	c.t.Helper()
	if got := c.run(name, "history", "cat", version); got != want {
		c.t.Errorf("%s on %s is %q, want %q", version, name, got, want)
	}
}

// checkSaves finds the old tag and conflict, resolves the conflict, and then saves another version of a file on each machine.
func (c oldCluster) checkSaves(names ...string) {
	c.t.Helper()
	if len(c.glob("want/conflicts.json")) > 0 { // The oldest archive has only the log.
		c.checkList(names[0], c.oracle("conflicts.json"), "conflicts")
		c.checkList(names[0], c.oracle("tags.json"), "history", "tags", "docs")
	}
	c.run(names[0], "conflicts", "resolve", "docs#1", "--keep", "other")
	c.checkVersion(names[0], "docs:shared@head", "from b\n")
	for _, name := range names {
		c.run(name, "wait", "--linearizable")
		c.check(os.WriteFile(c.path(name, "docs", "letters", "letter"), []byte("saved on "+name), 0o644))
		c.run(name, "wait")
		c.waitForTree(c.tree(name+"/docs"), names...)
		c.checkVersion(names[0], "docs:letters/letter@head", "saved on "+name)
	}
}

// credential is a share or a device in the output of --json.
type credential struct{ Name, State string }

func (c oldCluster) checkShareStates(name, state string) {
	c.t.Helper()
	var shares struct{ Guests []credential }
	c.check(json.Unmarshal([]byte(c.run(name, "share", "ls", "--json")), &shares))
	for _, want := range []string{"gus", "link", "login"} {
		if !slices.Contains(shares.Guests, credential{want, state}) {
			c.t.Errorf("%s lacks the share %q: %+v", name, want, shares)
		}
	}
}

// checkShares checks that the old link and password work, and that the guest syncs in both directions.
func (c oldCluster) checkShares() {
	c.t.Helper()
	c.checkShareStates("a", "active")
	c.checkDownload("link.json", "?download", "from b\n")
	c.checkDownload("login.json", "shared", "from b\n")
	c.start("guest")
	c.waitForFile("guest", "last", "last\n")
	c.check(os.WriteFile(c.path("guest", "docs", "from-guest"), []byte("again"), 0o644))
	c.waitForFile("a", "from-guest", "again")
}

func (c oldCluster) waitForFile(name, file, want string) {
	c.t.Helper()
	c.until(file+" on "+name, func() error {
		got, err := os.ReadFile(c.path(name, "docs", file))
		if err == nil && string(got) != want {
			return fmt.Errorf("got %q, want %q", got, want)
		}
		return err
	})
}

func (c oldCluster) checkPerson(name, state string) {
	c.t.Helper()
	var list struct {
		Devices []credential
	}
	c.check(json.Unmarshal([]byte(c.run(name, "device", "ls", "--json")), &list))
	if !slices.Contains(list.Devices, credential{"sam.app", state}) {
		c.t.Errorf("%s lacks the device: %+v", name, list)
	}
	c.checkVersion(name, "sam:diary@head", "private")
}

// checkDownload uses the password that the old program printed, and its URL followed by suffix.
func (c oldCluster) checkDownload(printed, suffix, want string) {
	c.t.Helper()
	var access struct{ URL, User, Password string }
	c.check(json.Unmarshal(c.read(c.path("want", printed)), &access))
	request, err := http.NewRequestWithContext(c.t.Context(), http.MethodGet, access.URL+suffix, nil)
	c.check(err)
	request.Close = true
	if access.User != "" {
		request.SetBasicAuth(access.User, access.Password)
	}
	response, err := http.DefaultClient.Do(request)
	c.check(err)
	defer response.Body.Close()
	got, err := io.ReadAll(response.Body)
	c.check(err)
	if string(got) != want {
		c.t.Errorf("%s: got %s with %q, want %q", request.URL, response.Status, got, want)
	}
}
