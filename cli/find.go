package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/shell"
)

// photosPoll is how often find asks whether the daemon has read the dates of all photos.
const photosPoll = 200 * time.Millisecond

func newFindCommand(a *app) *cobra.Command {
	var r api.FindRequest
	photos := false
	cmd := &cobra.Command{
		Use:   "find WORD...",
		Short: "Find files by name, even deleted or renamed ones",
		Long: `Search the names in all folders, including those that this machine does not
sync. Deleted files and earlier names are found too, while history has them.
Temporary and purged files are not. The best matches come first.

All words must match, in any order, without regard to case or accents. If one is
in a file's name, the others may be in the directories above it. A word with *
or ? is a pattern for the whole name. Quote it, or your shell may expand it.

With --photos and no words, list photos and videos by the date on which they were
taken, newest first, as the Photos page does.`,
		Example: `  lockstep find tax 2025
  lockstep find '*.pdf' --folder docs
  lockstep find --photos`,
		Args: func(cmd *cobra.Command, args []string) error {
			if photos {
				return cobra.MaximumNArgs(0)(cmd, args)
			}
			return cobra.MinimumNArgs(1)(cmd, args)
		},
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			if r.Limit < 1 || r.Limit > api.MaxListLimit {
				return badUsage("find: invalid -n %d: use a number from 1 to %d", r.Limit, api.MaxListLimit)
			}
			if photos {
				return runFindPhotos(cmd.Context(), a, r)
			}
			r.Query = strings.Join(args, " ")
			return runFind(cmd.Context(), a, r)
		},
	}
	cmd.Flags().StringVar(&r.Folder, "folder", "", "search only the folder `NAME`")
	cmd.Flags().BoolVar(&photos, "photos", false, "list the newest photos and videos instead")
	cmd.Flags().IntVarP(&r.Limit, "number", "n", api.DefaultFindLimit, "list at most `N` matches")
	return cmd
}

func runFind(ctx context.Context, a *app, r api.FindRequest) error {
	svc, err := a.daemon.service()
	if err != nil {
		return err
	}
	res, err := api.OpFind.Call(ctx, svc, r)
	if err != nil {
		return err
	}
	if a.out.JSON {
		return output.PrintJSON(a.out.Stdout, res)
	}
	a.out.Notice(res.Notice)
	if len(res.Items) == 0 {
		a.out.Notice("no names match")
		return nil
	}
	t := output.NewTable("MODIFIED", "SIZE", "PATH")
	t.Right = map[int]bool{1: true}
	for _, x := range res.Items {
		if err := t.AddTo(a.out.Stdout, foundRow(x)...); err != nil {
			return err
		}
	}
	if err := t.Print(a.out.Stdout); err != nil {
		return err
	}
	if res.More {
		a.out.Notice("more names match; add a word, or list all in a folder with `lockstep ls FOLDER --search WORDS`")
	}
	if i := slices.IndexFunc(res.Items, func(x api.Found) bool { return x.Deleted != nil }); i >= 0 {
		target := foundPath(res.Items[i])
		a.out.Notice(fmt.Sprintf("to bring back a deleted file, run for example `%s`",
			shell.Commandf("lockstep undo --deleted %s", target)))
	}
	return nil
}

func foundPath(x api.Found) string { return x.Folder + ":" + output.Printable(x.Path) }

func foundRow(x api.Found) []string {
	modified := "-"
	if x.MTime != nil {
		modified = output.Time(*x.MTime)
	}
	path := foundPath(x)
	length := output.Size(x.Size)
	if x.Kind == "directory" {
		path += "/"
		length = "-"
	}
	if x.EarlierPath != "" {
		path += " (was " + output.Printable(x.EarlierPath) + ")"
	}
	if x.Deleted != nil {
		path += " (deleted " + output.Time(x.Deleted.Time) + ")"
	}
	if x.Provisional {
		path += provisionalNote
	}
	return []string{modified, length, path}
}

// runFindPhotos lists the newest photos and videos. It ignores r.Query.
func runFindPhotos(ctx context.Context, a *app, r api.FindRequest) error {
	svc, err := a.daemon.service()
	if err != nil {
		return err
	}
	request := api.PhotosRequest{Limit: r.Limit}
	if r.Folder != "" {
		// The list of photos ignores a folder that does not exist, but a mistyped name should be an error here.
		if _, err := api.OpDriveStat.Call(ctx, svc, api.DriveStatRequest{DriveTree: api.DriveTree{Folder: r.Folder}}); err != nil {
			return err
		}
		request.Folders = []string{r.Folder}
	}
	page, err := api.OpPhotos.Call(ctx, svc, request)
	for err == nil && page.Reading {
		if err = ctxutil.Sleep(ctx, photosPoll); err == nil {
			page, err = api.OpPhotos.Call(ctx, svc, request)
		}
	}
	if err != nil {
		return err
	}
	if a.out.JSON {
		return output.PrintJSON(a.out.Stdout, page)
	}
	if len(page.Items) == 0 {
		a.out.Notice("there are no photos or videos")
		return nil
	}
	t := output.NewTable("TAKEN", "SIZE", "PATH")
	t.Right = map[int]bool{1: true}
	for _, x := range page.Items {
		taken := strings.Replace(x.Taken, "T", " ", 1)
		if err := t.AddTo(a.out.Stdout, taken, output.Size(x.Size), x.Folder+":"+output.Printable(x.Path)); err != nil {
			return err
		}
	}
	if err := t.Print(a.out.Stdout); err != nil {
		return err
	}
	if page.More {
		a.out.Notice("there are older ones; raise -n, or see them all under Photos in `lockstep ui`")
	}
	return nil
}
