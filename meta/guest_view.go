package meta

import (
	"cmp"
	"iter"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
	"github.com/lockstep-sync/lockstep/meta/rules"
)

// VisibleRecords yields the stored versions of an entry that the guest may know, newest first: those
// created after the grant, and the one that was live at it. t is the history of the share's folder.
// A device or a person may know the earlier ones too. No share may know a withdrawn one.
func (s Share) VisibleRecords(t *history.Tree, i entry.ID) iter.Seq[history.Record] {
	return func(yield func(history.Record) bool) {
		replaced := ^id.Revision(0) // when the entry got its next version, even if that is pruned
		for x := range t.Records(i, ^id.Revision(0)) {
			if t.IsWithdrawn(&x) {
				return
			}
			if s.Kind.SeesHistory() {
				if !yield(x) {
					return
				}
				continue
			}
			if x.Revision <= s.First {
				if x.IsLive() && replaced > s.First {
					yield(x)
				}
				return
			}
			if s.buriesPast(t, x) || !yield(x) {
				return
			}
			replaced = cmp.Or(x.Gap, x.Revision)
		}
	}
}

// buriesPast reports whether x, which is from after the grant, may be the tombstone of a version that
// was already hidden at the grant. It would have that version's value.
func (s Share) buriesPast(t *history.Tree, x history.Record) bool {
	if x.State != entry.Deleted && x.State != entry.Forgotten {
		return false
	}
	if live, _ := t.ChildAt(x.Location, x.Revision-1); live == x.ID {
		return false
	}
	return t.At(x.ID, x.Revision-1).Revision <= s.First
}

// isReadable reports whether x keeps its content from being collected, unless it is purged.
func isReadable(x history.Record) bool { return x.IsLive() || x.State == entry.Hidden }

// The most and the fewest versions of one entry that a VersionFinder reads for one search.
const maxVisibleSearch, minVisibleSearch = 1 << 16, 8

// VersionFinder looks up the versions that one request of a guest names. All its searches share one budget.
// When that is spent, it finds only the newest versions of each entry. It is not safe for concurrent use.
type VersionFinder struct {
	tree   guestTree
	budget int // versions to read
}

// VisibleVersions returns a finder, which is valid as long as t. t is the history of the share's folder.
func (s Share) VisibleVersions(t *history.Tree) *VersionFinder {
	return &VersionFinder{tree: guestTree{Tree: t, share: s}, budget: maxGuestLookback}
}

// Find returns a version of entry e that the guest may read. It is live or hidden, and may be purged.
// If the rules put one of the guest's own versions into another entry, that entry's version is returned.
func (f *VersionFinder) Find(e entry.ID, version entry.VersionID) (history.Record, bool, error) {
	if alias, ok := f.tree.Alias(version); ok {
		e = alias.ID
	}
	x, ok := f.search(e, func(x history.Record) bool { return x.Version.Version == version })
	if x.State == entry.Redirected {
		value := x.Entry
		x, ok = f.search(x.Redirect, func(y history.Record) bool { return isReadable(y) && y.SameContent(value) })
	}
	if err := f.tree.Err(); err != nil || !ok || !isReadable(x) {
		return history.Record{}, false, err
	}
	return x, true, nil
}

func (f *VersionFinder) search(e entry.ID, matches func(history.Record) bool) (history.Record, bool) {
	f.tree.lookback = min(max(f.budget, minVisibleSearch), maxVisibleSearch)
	return f.tree.find(e, func(x history.Record) bool {
		f.budget--
		return matches(x)
	})
}

// guestTree is the folder as the rules see it while they apply a guest's save. They cannot act on the
// past, so their result says nothing about it.
type guestTree struct {
	*history.Tree
	share    Share
	lookback int // versions read per entry
	// trespassed is true if an entry that the guest cannot see was asked for.
	trespassed bool
}

func (t *guestTree) records(i entry.ID) iter.Seq[history.Record] {
	return func(yield func(history.Record) bool) {
		left := t.lookback
		for x := range t.share.VisibleRecords(t.Tree, i) {
			left--
			if !yield(x) || left == 0 {
				return
			}
		}
	}
}

// find returns the newest visible version of an entry that matches.
func (t *guestTree) find(i entry.ID, matches func(history.Record) bool) (history.Record, bool) {
	for x := range t.records(i) {
		if matches(x) {
			return x, true
		}
	}
	return history.Record{}, false
}

// Head implements rules.Tree.
func (t *guestTree) Head(i entry.ID) entry.Version {
	head := t.Tree.Head(i)
	if head.State == 0 || head.IsLive() {
		return head
	}
	x, visible := t.find(i, func(history.Record) bool { return true })
	if !visible {
		t.trespassed = true
	}
	return x.Version
}

// Versions implements rules.Tree.
func (t *guestTree) Versions(i entry.ID) iter.Seq[entry.Version] {
	return func(yield func(entry.Version) bool) {
		t.records(i)(func(x history.Record) bool { return yield(x.Version) })
	}
}

// Alias implements rules.Tree. Only a version's author needs its alias, so each guest has its own. It
// can neither follow those of others, nor divert their edits by reusing the name of their base.
func (t *guestTree) Alias(v entry.VersionID) (rules.Alias, bool) {
	alias, ok := t.Tree.Alias(scopeToShare(t.share.ID, aliasDomain, v))
	alias.Version = v
	return alias, ok
}

// Domain separators for the identifiers that a guest chooses.
const (
	aliasDomain = "lockstep guest alias v1\x00"
	saveDomain  = "lockstep guest save v1\x00"
)

// scopeToShare returns an identifier that cannot collide with those of members or of other guests.
func scopeToShare(s command.ShareID, domain string, chosen [16]byte) [16]byte {
	sum := id.Sum(slices.Concat([]byte(domain), s[:], chosen[:]))
	return [16]byte(sum[:])
}

// GuestRetention is how long the state before a guest's save is kept, whatever the folder's policy.
const GuestRetention = 30 * 24 * time.Hour
