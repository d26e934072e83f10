package cli

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
)

func newTagCommand(a *app) *cobra.Command {
	var remove bool
	cmd := &cobra.Command{
		Use:   "tag NAME [FOLDER[@REV]]",
		Short: "Create or delete a name for a revision",
		Long: `Give a revision a name that works as REV on every machine, as in
"lockstep rollback docs@NAME". Without @REV, local changes are committed and the
result is tagged. You can omit FOLDER if this machine syncs only one folder.

NAME must not look like a revision number or a time. To move a tag, delete it
and create it again.`,
		Example: `  lockstep history tag before-the-move docs
  lockstep history tag v1 "docs@yesterday 14:00"
  lockstep history tag --delete v1 docs`,
		Args: cobra.RangeArgs(1, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			return runTag(cmd.Context(), a, args, remove)
		},
	}
	cmd.Flags().BoolVar(&remove, "delete", false, "delete the tag, but not its revision")
	return cmd
}

func runTag(ctx context.Context, a *app, args []string, remove bool) error {
	r := api.TagRequest{Name: args[0], Remove: remove, Rev: api.Rev{Kind: api.RevHead, Text: "head"}}
	if err := checkTag(r.Name, a.env.now()); err != nil {
		return err
	}
	svc, err := a.daemon.service()
	if err != nil {
		return err
	}
	switch {
	case len(args) == 1:
		r.Target, err = onlyFolder(ctx, a.env, svc, "tag")
	case remove && strings.Contains(args[1], "@"):
		return badUsage("tag --delete %s %s: specify the folder without @REV", args[0], args[1])
	case strings.Contains(args[1], "@"), !remove && a.env.inHistoryMount(args[1]):
		r.Target, r.Rev, err = a.env.targetRev(args[1])
	default:
		r.Target, err = a.env.target(args[1])
	}
	if err != nil {
		return err
	}
	t, err := api.OpTag.Call(ctx, svc, r)
	if err != nil {
		return err
	}
	a.out.Notice(t.Notice)
	if a.out.JSON {
		return output.PrintJSON(a.out.Stdout, t)
	}
	if remove {
		_, err = fmt.Fprintf(a.out.Stdout, "deleted tag %s@%s (revision %d)\n", t.Folder, t.Name, t.Revision)
		return err
	}
	_, err = fmt.Fprintf(a.out.Stdout, "%s@%s is revision %d, committed %s\n", t.Folder, t.Name, t.Revision, output.Time(t.RevisionTime))
	return err
}

// checkTag rejects names that are invalid or would parse as another kind of revision.
func checkTag(name string, now time.Time) error {
	r, err := ParseRev(name, now)
	if err == nil && r.Kind == api.RevTag {
		return nil
	}
	if err == nil || strings.HasPrefix(name, "head~") {
		return badUsage("tag name %q looks like a revision or a time; choose another name", name)
	}
	return badUsage("invalid tag name %q: use up to 63 characters from a-z, 0-9, '.', '_' and '-', starting with a letter or digit", name)
}

func newTagsCommand(a *app) *cobra.Command {
	var r api.TagsRequest
	cmd := &cobra.Command{
		Use:   "tags [FOLDER]",
		Short: "List tagged revisions",
		Args:  cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 {
				r.Folder = args[0]
				if !isName(r.Folder) {
					return badUsage("tags: %s is not the name or the directory of a folder; see `lockstep folder ls`",
						render.Quoted(args[0]))
				}
			}
			return runTags(cmd.Context(), a, r)
		},
	}
	addCheckpointFlag(cmd, &r.Checkpoint)
	return cmd
}

func runTags(ctx context.Context, a *app, r api.TagsRequest) error {
	svc, err := a.daemon.service()
	if err != nil {
		return err
	}
	list, err := api.OpTags.Call(ctx, svc, r)
	if err != nil {
		return err
	}
	if a.out.JSON {
		return output.PrintJSONArray(a.out.Stdout, list)
	}
	if len(list) == 0 {
		_, err := fmt.Fprintln(a.out.Stderr, "no tags; create one with `lockstep history tag NAME FOLDER@REV`")
		return err
	}
	t := output.NewTable("TAG", "REVISION", "COMMITTED", "TAGGED BY", "TAGGED")
	t.Right = map[int]bool{1: true}
	machines := machineTitlesOf(ctx, svc)
	for _, x := range list {
		t.Add(x.Folder+"@"+x.Name, fmt.Sprint(x.Revision), output.Time(x.RevisionTime), machines.Of(x.Node), output.Time(x.Time))
	}
	return t.Print(a.out.Stdout)
}
