package cli

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/shell"
)

// writeSkipped says which remote changes a send-only folder has not applied, and how to get them.
func writeSkipped(w *strings.Builder, f api.FolderStatus) {
	fmt.Fprintf(w, "\n%s is send-only and has skipped incoming changes to %s\n",
		cmp.Or(f.Title, f.Name), output.Plural(uint64(f.Skipped), "path", "paths"))
	if f.FirstSkipped != "" {
		fmt.Fprintf(w, "  %s\n", output.Printable(f.FirstSkipped))
		if f.Skipped > 1 {
			fmt.Fprintf(w, "  and %s more\n", output.Count(uint64(f.Skipped-1)))
		}
	}
	output.Wrap(w, "  ", 2, fmt.Sprintf("see the changes with `%s`; unless the directory is read-only, `%s` receives them",
		shell.Commandf("lockstep log %s", f.Name), shell.Commandf("lockstep folder set %s mode=both", f.Name)))
}

// writeLeftOut says what a folder's "only" setting keeps off this machine, and how to get it.
func writeLeftOut(w *strings.Builder, indent string, f api.FolderStatus) {
	if paths := freedPaths(f.Only); len(paths) > 0 {
		output.Wrap(w, indent, len(indent), "not on this machine: "+output.Printable(strings.Join(paths, ", ")))
	} else {
		fmt.Fprintf(w, "%sthis machine syncs only=%s\n", indent, output.Printable(f.Only))
		fmt.Fprintf(w, "%sthe other files are not on this machine\n", indent)
	}
	output.Wrap(w, indent, len(indent), fmt.Sprintf("to bring a directory here, run `%s`",
		shell.Commandf("lockstep folder keep %s:PATH", f.Name)))
}

// freedPaths returns the paths that an "only" setting leaves out, if it is a plain list of them
// such as "folder free" writes. Otherwise it returns nil.
func freedPaths(only string) (paths []string) {
	exceptions, ok := strings.CutPrefix(only, "*,")
	if !ok || strings.ContainsAny(exceptions, `\*?[`) {
		return nil
	}
	for pattern := range strings.SplitSeq(exceptions, ",") {
		path, ok := strings.CutPrefix(pattern, "!/")
		if !ok {
			return nil
		}
		paths = append(paths, path)
	}
	return paths
}
