package exchange

import (
	"crypto/ed25519"
	"slices"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

var (
	testFolder = id.Folder{7}
	testKey    = ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
)

func signed(c command.CommitCmd) command.CommitCmd { return c.Signed(testKey) }

// file returns the file "f" with the given content, or no entry if that is "".
func file(content string) entry.Entry {
	if content == "" {
		return entry.Entry{}
	}
	e := entry.Entry{Kind: entry.File, Content: entry.Content{Size: int64(len(content)), Hash: id.Sum([]byte(content))}}
	return e.At(entry.Location{Name: "f"})
}

// save returns a commit that changes the file "f", with its new content as the message.
func save(from, to string) command.CommitCmd {
	change := entry.Change{ID: entry.ID{1}, Version: entry.VersionID{1}, Old: file(from), New: file(to)}
	return command.CommitCmd{
		Folder: testFolder, Origin: command.OriginEdit, Message: to, Portable: true, Changes: []entry.Change{change},
	}
}

func encode(t testing.TB, cmd command.Command) command.Body {
	t.Helper()
	body, err := command.Encode(cmd)
	if err != nil {
		t.Fatal(err)
	}
	return body
}

// offer passes commands to take until it declines one, and returns how many it took.
func offer(t *testing.T, take func(local.Item) (bool, error), queue ...command.Command) int {
	t.Helper()
	for i, cmd := range queue {
		taken, err := take(local.Item{Sequence: id.Sequence(i + 1), Body: encode(t, cmd).Marshal()})
		if err != nil {
			t.Fatal(err)
		}
		if !taken {
			return i
		}
	}
	return len(queue)
}

func TestBatchHasOnlyWhatThePeerCanUse(t *testing.T) {
	transaction := save("1", "transaction")
	transaction.Origin = command.OriginTransaction
	transaction.Portable = false
	old := save("2", "old")
	old.Portable = false
	theirs := signed(save("1", "theirs"))

	source := &link{run: 5, given: map[command.CommitID]bool{theirs.ID(): true}}
	b := batcher{sign: signed, peerHas: func(c command.CommitCmd) bool { return source.cameFrom(5, c) }}
	taken := offer(t, b.take, save("", "1"), command.RollbackCmd{Folder: testFolder}, transaction, theirs, save("theirs", "2"), old, save("old", "3"))
	if taken != 5 || !b.batch.Blocked {
		t.Errorf("took %d proposals, blocked %v; want to stop at the one of an older version", taken, b.batch.Blocked)
	}
	commits, err := verifiedCommits(testFolder, b.batch.Saves)
	if err != nil {
		t.Fatal(err)
	}
	var sent []string
	for _, c := range commits {
		sent = append(sent, c.Message)
	}
	if want := []string{"1", "2"}; !slices.Equal(sent, want) {
		t.Errorf("sent %q, want %q", sent, want)
	}
	if source.cameFrom(6, theirs) {
		t.Error("a peer that has restarted must get its saves back, because it may have been restored")
	}
}

func TestBatchIsBounded(t *testing.T) {
	b := batcher{sign: signed, peerHas: func(command.CommitCmd) bool { return false }}
	taken := offer(t, b.take, slices.Repeat([]command.Command{save("", "1")}, peers.MaxSaves+1)...)
	if taken == 0 || taken > peers.MaxSaves || taken != len(b.batch.Saves) || b.batch.Blocked {
		t.Errorf("took %d proposals for %d saves, blocked %v", taken, len(b.batch.Saves), b.batch.Blocked)
	}
}

func TestForgedSavesAreRefused(t *testing.T) {
	altered := signed(save("", "1"))
	altered.Changes[0].New = file("2")
	elsewhere := save("", "1")
	elsewhere.Folder = id.Folder{8}
	for name, cmd := range map[string]command.Command{
		"unsigned": save("", "1"), "altered": altered, "another folder": signed(elsewhere),
		"rollback": command.RollbackCmd{Folder: testFolder},
	} {
		if _, err := verifiedCommits(testFolder, []command.Body{encode(t, cmd)}); err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}

func TestVersionListHasEveryCarriedVersion(t *testing.T) {
	missing := &version{entry: entry.ID{1}, content: file("0").Content}
	var list versionList
	list.follow(missing)
	offer(t, list.take, signed(save("0", "1")), save("1", "own"), signed(save("own", "2")), signed(save("1", "concurrent")))
	var got []entry.Content
	var replaced []bool
	for _, v := range list.found {
		got = append(got, v.content)
		replaced = append(replaced, v.replaced)
	}
	if want := []entry.Content{file("1").Content, file("2").Content, file("concurrent").Content}; !slices.Equal(got, want) {
		t.Errorf("found %v, want %v", got, want)
	}
	if !missing.replaced || !slices.Equal(replaced, []bool{true, false, false}) {
		t.Errorf("replaced: %v and %v", missing.replaced, replaced)
	}
}
