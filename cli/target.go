package cli

import (
	"context"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/cli/timespec"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/internal/shell"
)

// ParseTarget parses a PATH argument: a local path, absolute or relative to cwd, or
// FOLDER:relative/path. Invalid input is a usage error.
//
// A bare word can name either a folder or a file in cwd, so both fields are set and the daemon
// prefers the folder. "FOLDER:" is always a folder, and "./name" is always a file.
func ParseTarget(arg, cwd string) (api.Target, error) {
	var t api.Target
	switch {
	case arg == "":
		return t, badUsage("the path is empty")
	case strings.IndexByte(arg, 0) >= 0:
		return t, badUsage("path %q contains a NUL byte", arg)
	case filepath.IsAbs(arg):
		t.Local = api.RawPath(filepath.Clean(arg))
		return t, nil
	}
	if name, rel, ok := strings.Cut(arg, ":"); ok && isName(name) {
		rel, err := cleanRel(rel)
		if err != nil {
			return t, badUsage("path %s: %s", render.Quoted(arg), err)
		}
		return api.Target{Folder: name, Rel: api.RawPath(rel)}, nil
	}
	if !filepath.IsAbs(cwd) {
		return t, badUsage("cannot resolve relative path %q: the working directory is unknown", arg)
	}
	t.Local = api.RawPath(filepath.Join(cwd, arg))
	if isName(arg) {
		t.Folder = arg
	}
	return t, nil
}

// ParseTargetRev parses PATH@REV, splitting at the last @.
func ParseTargetRev(arg, cwd string, now time.Time) (api.Target, api.Rev, error) {
	i := strings.LastIndexByte(arg, '@')
	if i < 0 {
		return api.Target{}, api.Rev{}, badUsage("%s has no revision: use PATH@REV, with a revision that `%s` lists",
			render.Quoted(arg), shell.Commandf("lockstep log %s", arg))
	}
	t, err := ParseTarget(arg[:i], cwd)
	if err != nil {
		return api.Target{}, api.Rev{}, err
	}
	r, err := ParseRev(arg[i+1:], now)
	if err != nil {
		return api.Target{}, api.Rev{}, err
	}
	return t, r, nil
}

// ParseRev parses a revision: a number, head, head~N, a queued save, a time relative to now, or a tag.
func ParseRev(s string, now time.Time) (api.Rev, error) {
	r := api.Rev{Text: s}
	switch {
	case s == "":
		return r, badUsage("the revision is empty: use a number, head, head~N, a tag or a time")
	case isDigits(s):
		n, err := strconv.ParseUint(s, 10, 64)
		if err != nil || n > math.MaxInt64 {
			return r, badUsage("revision number %q is too large", s)
		}
		r.Kind = api.RevNumber
		r.Number = n
		return r, nil
	case s == "head":
		r.Kind = api.RevHead
		return r, nil
	}
	if n, ok := api.ParseQueued(s); ok {
		r.Kind = api.RevNumber
		r.Number = n
		return r, nil
	}
	if back, ok := strings.CutPrefix(s, "head~"); ok {
		n, err := strconv.ParseUint(back, 10, 63)
		if err != nil || !isDigits(back) {
			return r, badUsage("invalid revision %q: the N in head~N must be a number", s)
		}
		r.Kind = api.RevHead
		r.Back = n
		return r, nil
	}
	if t, ok := timespec.Parse(s, now); ok {
		r.Kind = api.RevTime
		r.Time = t
		return r, nil
	}
	if isName(s) {
		r.Kind = api.RevTag
		return r, nil
	}
	return r, badUsage("invalid revision %q: use a number, head, head~N, a tag, or a time such as \"2h ago\"; see `lockstep help revisions`", s)
}

// cleanRel normalizes the path after "FOLDER:". It rejects absolute paths and "..".
func cleanRel(rel string) (string, error) {
	if strings.HasPrefix(rel, "/") {
		return "", errors.New("the part after the colon is relative to the folder; remove the leading /")
	}
	var out []string
	for c := range strings.SplitSeq(rel, "/") {
		switch c {
		case "", ".":
		case "..":
			return "", fmt.Errorf("\"..\" is not allowed after the folder name")
		default:
			out = append(out, c)
		}
	}
	return strings.Join(out, "/"), nil
}

// isName reports whether s could name a folder: [a-z0-9][a-z0-9._-]{0,62}.
func isName(s string) bool {
	if s == "" || len(s) > 63 {
		return false
	}
	for i, c := range []byte(s) {
		switch {
		case c >= 'a' && c <= 'z', c >= '0' && c <= '9':
		case i > 0 && strings.IndexByte("._-", c) >= 0:
		default:
			return false
		}
	}
	return true
}

func isDigits(s string) bool {
	for _, c := range []byte(s) {
		if c < '0' || c > '9' {
			return false
		}
	}
	return s != ""
}

// onlyFolder returns the default folder for commands whose folder is optional. That is the one whose
// mount has the working directory. Elsewhere, it fails unless this node syncs exactly one.
func onlyFolder(ctx context.Context, env *environment, svc api.Service, verb string) (api.Target, error) {
	if place, isMounted := env.mountedPlace("."); isMounted {
		return api.Target{Folder: place.Folder}, nil
	}
	names, err := syncedFolders(ctx, svc)
	if err != nil {
		return api.Target{}, err
	}
	switch len(names) {
	case 0:
		return api.Target{}, fmt.Errorf("%s: this machine has no folders; add one with `lockstep folder add PATH`", verb)
	case 1:
		return api.Target{Folder: names[0]}, nil
	}
	return api.Target{}, badUsage("%s: this machine syncs %d folders, so you must specify one; see `lockstep folder ls`", verb, len(names))
}

// syncedFolders returns the names of this node's folders, even if it has halted.
func syncedFolders(ctx context.Context, svc api.Service) (names []string, _ error) {
	list, err := api.OpFolders.Call(ctx, svc, api.FoldersRequest{})
	if err == nil {
		for _, f := range list {
			if f.Subscribed {
				names = append(names, f.Name)
			}
		}
		return names, nil
	}
	st, statusErr := api.OpStatus.Call(ctx, svc, api.StatusRequest{})
	if statusErr != nil || !st.Cluster.Halted {
		return nil, err
	}
	for _, f := range st.Folders {
		names = append(names, f.Name)
	}
	return names, nil
}

// newRevisionsTopic returns the `lockstep help revisions` page.
func newRevisionsTopic() *cobra.Command {
	return &cobra.Command{
		Use:   "revisions",
		Short: "How to specify paths and revisions",
		Long: `PATH is either a local path inside a synced folder or a mount (~/notes/plan.txt)
or FOLDER:path, which works on every machine (notes:plan.txt). A folder name
alone means the whole folder; write ./notes for a file with the same name.
FOLDER is a name in any case, or the path of the folder's directory.

PATH@REV means PATH as it was at a revision:

  notes@12                    revision 12, as numbered by "lockstep log"
  notes@head                  the latest revision
  notes@head~3                three revisions of the folder before the latest
  notes@queued~hq3k2m9x1a     a save that "lockstep log" shows as queued
  notes:plan.txt@before-move  a tag created with "lockstep history tag"
  "notes@2h ago"              also "30m ago", "3 days ago", "1 month ago"
  "notes@yesterday 14:00"     also "9:30", "monday", "last friday 9am", "nov 23"
  "notes@2026-11-23 10:00"    local time; RFC 3339 is also accepted

For a file, a time selects the last version saved by then, even if it was
committed later. For a directory, it selects the last revision in which nothing
in it is newer. While too few machines are online, head includes this machine's
queued saves.

A day without a time means the start of that day. REV follows the last @ in the
argument. Quote arguments that contain spaces. A path in a history mount, such as
past/revisions/12/plan.txt, already means PATH@REV.`,
	}
}
