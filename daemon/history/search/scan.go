package search

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/history/saves"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// These bound the memory of a scan.
const (
	maxCandidates  = 8 * api.MaxListLimit
	maxDirectories = 1 << 16
)

// The parts of a score. Each outweighs all that precede it.
const (
	scoreWholeName = 1 << iota
	scoreLastName
	scoreExists
	scoreAllInName
	scoreStartsWords
	scoreNotHidden
)

// Hit is an entry that matches.
type Hit struct {
	// Record is its newest version, which is live or deleted.
	history.Record
	// Earlier is the last revision of the entry with a matching name, or 0 if its last name matches.
	Earlier id.Revision
}

// Scan is a search of one folder.
type Scan struct {
	Query Query
	// Tree is the folder's history up to the revision Head.
	Tree *history.Tree
	Head id.Revision
	// Root confines the search to what is below it. The names of Root and its parents match nothing.
	Root entry.ID
	// Past includes deleted entries and earlier names.
	Past bool
	// Limit is that of the request.
	Limit int
	// Describe turns a hit into an item, or rejects it. A rejected hit leaves no trace in the result.
	// It is called only for the hits that are among the best so far, so it may be slow.
	Describe func(Hit) (item api.Found, ok bool, err error)
}

// Run returns the best matches. An empty query has none.
func (s Scan) Run(ctx context.Context) (api.FindResult, error) {
	res := api.FindResult{Items: []api.Found{}}
	if s.Query.IsEmpty() {
		return res, nil
	}
	// One more than the limit shows whether there are more.
	run := scanner{Scan: s, wanted: api.FindLimit(s.Limit) + 1, directories: map[entry.ID]directory{}}
	if err := run.readAll(ctx); err != nil {
		return res, err
	}
	var best api.FindResult
	for _, c := range run.candidates {
		best.Items = append(best.Items, *c.item)
	}
	res.Merge(best, s.Limit)
	return res, s.Tree.Err()
}

// scanner holds the state of one Run.
type scanner struct {
	Scan
	wanted      int
	directories map[entry.ID]directory
	candidates  []*candidate
	// worst is the candidate to beat, once enough have been accepted.
	worst *candidate
}

type candidate struct {
	Hit
	score int
	item  *api.Found // nil until it is described
}

// compare puts better matches first, and among equal ones the newer files.
func (c *candidate) compare(other *candidate) int {
	return cmp.Or(
		cmp.Compare(other.score, c.score),
		other.ModTime.Time().Compare(c.ModTime.Time()),
		strings.Compare(c.Name, other.Name),
	)
}

func (s *scanner) readAll(ctx context.Context) error {
	var (
		newest    history.Record // of the entry that is being read
		isSettled bool           // whether its older versions are of no interest
		tried     string         // the last of its names that did not match
	)
	for version := range s.Tree.All() {
		if err := ctx.Err(); err != nil {
			return err
		}
		if version.Revision > s.Head {
			continue
		}
		if version.ID != newest.ID {
			newest = version
			isWantedDeletion := s.Past && newest.State == entry.Deleted
			isSettled = !newest.IsLive() && !isWantedDeletion
			tried = ""
		}
		// What was purged stays unfindable under its earlier names too.
		isSettled = isSettled || version.Purged
		// A tombstone is passed over. If the version before it is gone, there is nothing to recover.
		if isSettled || !version.IsLive() || version.Name == tried {
			continue
		}
		tried = version.Name
		isSettled = s.consider(&newest, &version) || !s.Past
		if len(s.candidates) == maxCandidates {
			if err := s.keepBest(); err != nil {
				return err
			}
		}
	}
	return s.keepBest()
}

// consider reports whether the name of version matches, and adds the entry if it may be among the best.
func (s *scanner) consider(newest, version *history.Record) bool {
	// Names outside the root are not even compared, so that the duration of a search does not give them away.
	if s.Root != entry.Root && !s.directory(newest.Parent, 0).isInRoot {
		return false
	}
	m := s.Query.match(version.Name)
	if m.terms == 0 {
		return false
	}
	parent := s.directory(newest.Parent, 0)
	if m.terms|parent.words != s.Query.all() {
		return false
	}
	c := candidate{Hit: Hit{Record: *newest}}
	if version.Name != newest.Name {
		c.Earlier = version.Revision
	}
	c.score = points(scoreWholeName, m.isWhole) +
		points(scoreLastName, c.Earlier == 0) +
		points(scoreExists, newest.IsLive()) +
		points(scoreAllInName, m.terms == s.Query.all()) +
		points(scoreStartsWords, !m.isInsideWord) +
		points(scoreNotHidden, !parent.isHidden)
	if s.worst == nil || c.compare(s.worst) < 0 {
		s.candidates = append(s.candidates, new(c))
	}
	return true
}

func points(n int, earned bool) int {
	if earned {
		return n
	}
	return 0
}

// keepBest reduces the candidates to the best that Describe accepts, in order.
func (s *scanner) keepBest() error {
	slices.SortFunc(s.candidates, (*candidate).compare)
	kept := s.candidates[:0]
	for _, c := range s.candidates {
		if saves.IsScratch(c.Entry) {
			continue
		}
		if c.item == nil {
			item, ok, err := s.Describe(c.Hit)
			if err != nil {
				return err
			}
			if !ok {
				continue
			}
			item.Score = c.score
			c.item = &item
		}
		kept = append(kept, c)
		if len(kept) == s.wanted {
			s.worst = c
			break
		}
	}
	s.candidates = kept
	return nil
}

// directory is what a directory and its parents mean for the entries in it.
type directory struct {
	words    termSet
	isInRoot bool
	isHidden bool // like .git
}

func (s *scanner) directory(dir entry.ID, depth int) directory {
	if dir == s.Root {
		return directory{isInRoot: true}
	}
	// No valid path is that deep, and the last locations of deleted directories need not form a tree.
	if dir == entry.Root || depth > id.MaxPath/2 {
		return directory{}
	}
	if d, ok := s.directories[dir]; ok {
		return d
	}
	version := s.Tree.Head(dir)
	d := s.directory(version.Parent, depth+1)
	if d.isInRoot {
		d.words |= s.Query.match(version.Name).words
	}
	d.isHidden = d.isHidden || strings.HasPrefix(version.Name, ".")
	if len(s.directories) == maxDirectories {
		clear(s.directories)
	}
	s.directories[dir] = d
	return d
}
