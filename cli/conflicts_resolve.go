package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
)

type resolveOptions struct {
	keep, with, message string
	seen                uint64
	merge               bool
	tool                string
}

// choices counts the flags that say how to resolve the conflict.
func (o resolveOptions) choices() int {
	n := 0
	for _, given := range []bool{o.keep != "", o.with != "", o.merge, o.tool != ""} {
		if given {
			n++
		}
	}
	return n
}

func newConflictsResolveCommand(a *app) *cobra.Command {
	var o resolveOptions
	cmd := &cobra.Command{
		Use:   "resolve ID (--merge | --tool | --keep SIDE | --with FILE)",
		Short: "Resolve a conflict on all machines",
		Long: `Resolve a conflict on all machines, in one commit:

  --merge         keep both machines' edits, if they do not overlap
  --tool          combine the edits in an editor or merge tool
  --keep current  keep the file as it is and delete the conflict copy
  --keep other    replace the file with the conflict copy
  --keep both     keep the conflict copy as an ordinary file
  --with FILE     use the contents of FILE and delete the conflict copy

Local changes are committed first, and every version stays in history. The
command fails if another machine has changed the file or the copy since you ran
"lockstep conflicts show" on this machine, or since the revision given by
--if-unchanged-since. --merge and --tool use the latest versions, and fail if
either changes before they finish.

If too few machines are online, the files are edited on this machine and sync
like other edits. --keep both then renames the copy, and --message is not kept.

--tool runs $LOCKSTEP_MERGE_TOOL, $VISUAL or $EDITOR. --tool=COMMAND names an
editor, one of meld, kdiff3, vimdiff and code, or a command line with
{base}, {current}, {other} and {merged}. The conflict stays open if the tool
fails, saves nothing or leaves conflict markers.

ID has the form FOLDER#N. If this machine syncs only one folder, N is enough.`,
		Args: func(cmd *cobra.Command, args []string) error {
			if o.tool == autoTool && len(args) == 2 { // --tool COMMAND, without "="
				return nil
			}
			return cobra.ExactArgs(1)(cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 2 {
				o.tool = args[1]
			}
			return runConflictsResolve(cmd.Context(), a, args[0], o)
		},
	}
	f := cmd.Flags()
	f.BoolVar(&o.merge, "merge", false, "merge edits that do not overlap")
	f.StringVar(&o.tool, "tool", "", "merge with `COMMAND`")
	f.Lookup("tool").NoOptDefVal = autoTool
	f.StringVar(&o.keep, "keep", "", "`SIDE` to keep: current, other or both")
	f.StringVar(&o.with, "with", "", "resolve the conflict with the contents of `FILE`")
	f.Uint64Var(&o.seen, "if-unchanged-since", 0, "fail if the file or its copy changed after revision `N`")
	f.StringVarP(&o.message, "message", "m", "", "use `TEXT` as the commit message")
	return cmd
}

func runConflictsResolve(ctx context.Context, a *app, id string, o resolveOptions) error {
	switch o.keep {
	case "", api.KeepCurrent, api.KeepOther, api.KeepBoth:
	default:
		return badUsage("invalid --keep %q: use current, other or both", o.keep)
	}
	if o.choices() != 1 {
		return badUsage("conflicts resolve: specify one of --merge, --tool, --keep current|other|both or --with FILE")
	}
	svc, err := a.daemon.service()
	if err != nil {
		return err
	}
	r := api.ResolveRequest{Keep: o.keep, IfUnchangedSince: o.seen, Message: o.message}
	if r.ConflictRequest, err = conflictID(ctx, a.env, svc, "conflicts resolve", id); err != nil {
		return err
	}
	if o.merge || o.tool != "" {
		return runConflictsMerge(ctx, a, svc, r, o.tool)
	}
	var with io.Reader
	if o.with != "" {
		f, err := openStable(a.env, o.with)
		if err != nil {
			return err
		}
		defer f.file.Close()
		r.Keep = api.KeepWith
		with = f
		r.With = &api.WithFile{Size: f.stat.Size(), Mode: uint32(f.stat.Mode().Perm()), MTime: f.stat.ModTime().UnixNano()}
	}
	what := map[string]string{
		api.KeepCurrent: "kept the current version",
		api.KeepOther:   "kept the other version",
		api.KeepBoth:    "kept both versions",
		api.KeepWith:    "used the contents of " + output.Printable(o.with),
	}[r.Keep]
	return submitResolution(ctx, a, svc, r, with, what)
}

// submitResolution sends r and reports the result, which what describes.
func submitResolution(ctx context.Context, a *app, svc api.Service, r api.ResolveRequest, with io.Reader, what string) error {
	const label = "conflicts resolve"
	stop := syncProgress(ctx, a.out, svc, label, r.Folder)
	res, err := api.OpConflictResolve.Call(ctx, svc, r, with)
	stop()
	if err != nil {
		return err
	}
	if a.out.JSON {
		if res.Revision != 0 && !res.OnDisk {
			res.OnDisk = followRevision(ctx, a, svc, label, res.Folder, res.Revision) == ""
		}
		return output.PrintJSON(a.out.Stdout, res)
	}
	if res.KeptAs != "" {
		what += "; the copy is now " + output.Printable(res.KeptAs)
	}
	switch {
	case res.Local:
		what += "; this will be added to history when enough machines are online"
	case res.Revision != 0:
		what += fmt.Sprintf(" (revision %d)", res.Revision)
	}
	_, err = fmt.Fprintf(a.out.Stdout, "resolved %s (%s): %s\n", res.ID, output.Printable(res.Path), what)
	if err == nil && !res.OnDisk {
		err = reportLocalUpdate(ctx, a, svc, label, res.Folder, res.Revision)
	}
	return err
}

// stableFile is a reader that fails if the file changes while it is read. It checks before
// returning the last bytes, so the daemon never receives a complete but inconsistent copy.
type stableFile struct {
	path      string
	file      *os.File
	stat      fs.FileInfo
	remaining int64
}

// racyWindow is the minimum age at which a modification time is trusted. Timestamps are coarse, so
// writes in quick succession can share one.
const racyWindow = 50 * time.Millisecond

// openStable opens a regular file.
func openStable(env *environment, path string) (*stableFile, error) {
	full := path
	if !filepath.IsAbs(full) {
		wd, err := env.getwd()
		if err != nil {
			return nil, fmt.Errorf("--with %s: get working directory: %w", output.Printable(path), err)
		}
		full = filepath.Join(wd, path)
	}
	st, err := os.Stat(full) // stat first, because opening a FIFO would block
	if err == nil && !st.Mode().IsRegular() {
		return nil, fmt.Errorf("--with %s: not a regular file", output.Printable(path))
	}
	var f *os.File
	if err == nil {
		f, err = os.Open(full)
	}
	if err != nil {
		if pe, ok := errors.AsType[*fs.PathError](err); ok {
			err = pe.Err
		}
		return nil, fmt.Errorf("--with %s: %w", output.Printable(path), err)
	}
	if st, err = f.Stat(); err == nil && !st.Mode().IsRegular() {
		err = errors.New("not a regular file")
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("--with %s: %w", output.Printable(path), err), f.Close())
	}
	s := &stableFile{path: path, file: f, stat: st, remaining: st.Size()}
	if s.remaining == 0 {
		if err := s.check(); err != nil {
			return nil, errors.Join(err, f.Close())
		}
	}
	return s, nil
}

// Read implements io.Reader.
func (s *stableFile) Read(p []byte) (int, error) {
	if s.remaining == 0 {
		return 0, io.EOF
	}
	n, err := s.file.Read(p[:min(int64(len(p)), s.remaining)])
	if s.remaining -= int64(n); s.remaining == 0 {
		err = s.check()
	}
	switch {
	case err == io.EOF:
		return 0, s.changed()
	case err != nil:
		return 0, err
	}
	return n, nil
}

// check returns an error if the size or modification time changed since the file was opened.
func (s *stableFile) check() error {
	if age := time.Since(s.stat.ModTime()); age >= 0 && age < racyWindow {
		time.Sleep(racyWindow - age)
	}
	st, err := s.file.Stat()
	if err != nil {
		return fmt.Errorf("--with %s: %w", output.Printable(s.path), err)
	}
	if st.Size() != s.stat.Size() || !st.ModTime().Equal(s.stat.ModTime()) {
		return s.changed()
	}
	return nil
}

func (s *stableFile) changed() error {
	return fmt.Errorf("--with %s: the file changed while it was read, so the conflict is still open; try again", output.Printable(s.path))
}
