package history

import (
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/history/revisions"
	"github.com/lockstep-sync/lockstep/daemon/history/saves"
	"github.com/lockstep-sync/lockstep/daemon/history/search"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// maxListScan limits the paths examined for one page, in case few of them match.
const maxListScan = 10 * api.MaxListLimit

// list returns one page of a directory's entries. Its cost depends neither on the size of the
// directory nor on the length of the history.
func (s *reader) list(ctx context.Context, r api.ListRequest) (page api.ListPage, err error) {
	if r.Limit < 0 || strings.ContainsRune(string(r.Prefix), 0) {
		return page, api.Usagef("list %s: the limit must not be negative, and the prefix must not contain a NUL byte", r.Target)
	}
	limit := min(cmp.Or(r.Limit, api.MaxListLimit), api.MaxListLimit)
	after := id.Path(r.After)
	if err := after.Check(); after != "" && err != nil {
		return page, api.Usagef("list %s after %q: %w", r.Target, r.After, err)
	}
	if r.Cursor != "" {
		if r.Rev, after, err = parseCursor(r.Cursor); err != nil {
			return page, err
		}
	}
	f, _, p, err := s.source.resolve(r.Target)
	if err != nil {
		return page, err
	}
	v, err := s.views.For(r.Rev, f.ID)
	if err != nil {
		return page, err
	}
	defer v.Close()
	var c revisions.Resolved
	isHead := r.Rev.Kind == api.RevHead && r.Rev.Back == 0
	folder := v.In(f.ID)
	if r.Rev.Kind == "" || isHead {
		c.Commit, err = folder.Head() // unlike resolve, this accepts a folder without commits
	} else {
		c, err = s.resolver.Resolve(v, f, p, r.Rev)
		p = c.Path
	}
	if err != nil {
		return page, err
	}
	self, _, err := folder.At(p, c.Revision)
	if err != nil {
		return page, err
	}
	if !r.Deleted {
		self.Entry = revisions.EntryAt(self, c.Revision)
	}
	listsDeleted := r.Deleted && self.Revision != 0
	if p != "" && self.Entry.Kind == entry.Absent && !listsDeleted {
		return page, s.resolver.NotExistError(v, f, p, c.Revision)
	}
	lastHidden, err := folder.LastHidden()
	if err != nil {
		return page, err
	}
	page = api.ListPage{
		Folder: f.Name, Revision: revisions.PublicNumber(folder, c.Revision), Notice: c.Notice,
		List: []api.ListEntry{}, LastHidden: uint64(lastHidden),
	}
	page.Path, page.PathB64 = api.EncodePath(string(p))
	if self.Entry.Kind == entry.Dir {
		page.Directory = idText(self.ID)
	}

	query, err := search.Compile(r.Search)
	if err != nil {
		return page, err
	}
	scanned := 0
	origins := make(map[id.Revision]origin)
	tree := folder.Entries()
	finder := saves.NewFinder(v, f.ID, tree)
	visit := func(x meta.Version) error {
		if len(page.List) == limit || scanned == maxListScan {
			page.Next = formatCursor(page.Revision, after)
			return errStop
		}
		after = x.Path
		scanned++
		if r.Deleted != (x.Entry.Kind == entry.Absent) || !query.Matches(x.Path.Base()) {
			return nil
		}
		var deleted *api.Deletion
		if r.Deleted {
			d, ok, err := revisions.DeletionOf(folder, x)
			if err != nil {
				return err
			}
			isAskedFor := x.Path == p || !query.IsEmpty()
			isTemporary := ok && !isAskedFor && finder.WasTemporary(d.Last, x.Revision)
			// An entry can come back at another path, if its directory has moved.
			isBack := ok && tree.At(x.ID, c.Revision).IsLive()
			if !ok || isTemporary || isBack {
				return ctx.Err()
			}
			deleted = s.describeDeletion(v, d)
			x = d.Last
		}
		e, err := s.listEntry(v, f.ID, x, origins)
		if err != nil {
			return err
		}
		e.Deleted = deleted
		isListedDir := x.Path == p && e.Kind == entry.Dir.String()
		if !isListedDir {
			page.List = append(page.List, e)
		}
		return ctx.Err()
	}
	if p != "" && after == "" {
		if err := visit(self); err != nil {
			return page, err
		}
	}
	err = folder.List(meta.ListRange{Dir: p, Prefix: string(r.Prefix), After: after, Recursive: r.Recursive}, c.Revision, visit)
	if err := ignoreStop(err); err != nil {
		return page, err
	}
	return page, finder.Err()
}

func (s *reader) describeDeletion(v *meta.View, d revisions.Deletion) *api.Deletion {
	folder := v.In(d.Commit.Folder)
	return &api.Deletion{
		Revision: revisions.PublicNumber(folder, d.Commit.Revision), Time: d.Commit.Time,
		Node: s.source.nodeName(d.Commit.Node),
		Save: s.saveOf(v, d.Commit), LastRevision: revisions.PublicNumber(folder, d.Until),
	}
}

// origin says when and where a revision was made.
type origin struct {
	time time.Time
	node string
	save api.Save
}

// listEntry describes x. It adds to origins, because the entries of a large directory share few revisions.
func (s *reader) listEntry(
	v *meta.View, f id.Folder, x meta.Version, origins map[id.Revision]origin,
) (e api.ListEntry, err error) {
	o, known := origins[x.Revision]
	if !known {
		c, _, err := v.In(f).Commit(x.Revision)
		if err != nil {
			return e, err
		}
		o = origin{time: c.Time, node: s.source.nodeName(c.Node), save: s.saveOf(v, c)}
		origins[x.Revision] = o
	}
	e.Path, e.PathB64 = api.EncodePath(string(x.Path))
	e.PathState = *pathState(v, f, x)
	e.Time = o.time
	e.Node = o.node
	e.Save = o.save
	return e, nil
}

// formatCursor encodes a listing's revision and the last path that it examined.
func formatCursor(r uint64, after id.Path) string {
	return fmt.Sprintf("%d.%s", r, base64.RawURLEncoding.EncodeToString([]byte(after)))
}

func parseCursor(s string) (api.Rev, id.Path, error) {
	number, encoded, _ := strings.Cut(s, ".")
	n, errNumber := strconv.ParseUint(number, 10, 64)
	after, errPath := base64.RawURLEncoding.DecodeString(encoded)
	if errNumber != nil || errPath != nil || id.Path(after).Check() != nil {
		return api.Rev{}, "", api.Usagef("invalid cursor %q", s).WithHint("start again without a cursor")
	}
	return api.Rev{Kind: api.RevNumber, Number: n, Text: number}, id.Path(after), nil
}
