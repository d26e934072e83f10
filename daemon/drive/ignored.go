package drive

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strings"
	"sync"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
	"github.com/lockstep-sync/lockstep/meta/rules"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// maxParsedBytes bounds the total size of the ignore files whose rules are kept in memory.
const maxParsedBytes = 256 << 10

// ignoreFile is the ignore file of one directory.
type ignoreFile struct {
	dir     id.Path
	version entry.Version
}

// ignoreFilesAbove returns the ignore files that apply to p, whose parent must exist. A person's have no effect.
func ignoreFilesAbove(tree *history.Tree, p id.Path) (files []ignoreFile) {
	var dir id.Path
	parent := entry.Root
	for name := range strings.SplitSeq(string(p), "/") {
		if e, ok := tree.Child(entry.Location{Parent: parent, Name: ignore.Name}); ok {
			if x := tree.Head(e); x.Kind == entry.File && !meta.IsWithheld(tree, x) {
				files = append(files, ignoreFile{dir: dir, version: x})
			}
		}
		parent, _ = tree.Child(entry.Location{Parent: parent, Name: name})
		dir = dir.Join(name)
	}
	return files
}

// ignoreChecker applies the rules that all machines share. It is safe for concurrent use.
type ignoreChecker struct {
	readTo func(ctx context.Context, f id.Folder, file api.DriveEntry, offset, length int64, w io.Writer) error

	mu     sync.Mutex // guards the fields below
	parsed map[id.Digest]*ignore.Rules
	bytes  int64
}

// load returns the rules of files. It fails if it cannot read them, because what has been sent to other
// machines cannot be taken back.
func (c *ignoreChecker) load(ctx context.Context, f id.Folder, files []ignoreFile) (*ignore.Set, error) {
	set := new(ignore.Set)
	for _, file := range files {
		parsed, err := c.rulesOf(ctx, f, file.version)
		if failure, ok := errors.AsType[*reason.Error](err); ok && failure.Reason.Code == reason.DriveUnavailable.Code() {
			return nil, refusedAt(reason.DriveUnavailable, file.dir.Join(ignore.Name))
		}
		if err != nil {
			return nil, err
		}
		set.Put(file.dir, parsed)
	}
	return set, nil
}

func (c *ignoreChecker) rulesOf(ctx context.Context, f id.Folder, file entry.Version) (*ignore.Rules, error) {
	if file.Size > ignore.MaxBytes {
		return ignore.Unusable("it is too large"), nil
	}
	c.mu.Lock()
	parsed := c.parsed[file.Hash]
	c.mu.Unlock()
	if parsed != nil {
		return parsed, nil
	}
	var text bytes.Buffer
	if err := c.readTo(ctx, f, EntryOf(file), 0, file.Size, &text); err != nil {
		return nil, err
	}
	parsed = ignore.Load(text.Bytes())

	c.mu.Lock()
	defer c.mu.Unlock()
	if c.parsed == nil || c.bytes > maxParsedBytes {
		c.parsed = map[id.Digest]*ignore.Rules{}
		c.bytes = 0
	}
	c.parsed[file.Hash] = parsed
	c.bytes += file.Size
	return parsed, nil
}

// topmostIgnored returns the directory because of which the path p is ignored, or else p itself.
func topmostIgnored(set *ignore.Set, p id.Path) id.Path {
	for p.Dir() != "" && set.Match(p.Dir(), true).Ignored() {
		p = p.Dir()
	}
	return p
}

// ruledPath is a path with the ignore rules from above it.
type ruledPath struct {
	path  id.Path
	rules *ignore.Set
}

func (p ruledPath) join(name string) ruledPath {
	return ruledPath{path: p.path.Join(name), rules: p.rules}
}

// checkBelow refuses to move or copy the directory dir if that makes an entry below it ignored.
func checkBelow(ctx context.Context, tree rules.Tree, withholds func(id.Path, entry.Kind) bool, dir entry.ID, from, to ruledPath) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	before := from.rules.In(from.path)
	after := to.rules.In(to.path)
	for child := range tree.Children(dir) {
		x := tree.Head(child)
		isDir := x.Kind == entry.Dir
		source := from.join(x.Name)
		target := to.join(x.Name)
		if withholds(target.path, x.Kind) {
			continue
		}
		if after.Match(target.path, isDir).Ignored() {
			wasOnMachines := !withholds(source.path, x.Kind)
			if !wasOnMachines || !before.Match(source.path, isDir).Ignored() {
				return refusedAt(reason.DriveIgnored, target.path)
			}
		}
		if !isDir {
			continue
		}
		if err := checkBelow(ctx, tree, withholds, child, source, target); err != nil {
			return err
		}
	}
	return nil
}
