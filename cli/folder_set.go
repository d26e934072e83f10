package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/daemon/control"
)

func newFolderSetCommand(a *app) *cobra.Command {
	acceptLoss := false
	c := &cobra.Command{
		Use:   "set NAME [KEY=VALUE]...",
		Short: "Change a folder's settings, or show them",
		Long: `Change a folder's settings, or show them.

Of the cluster, the same on every node:
  conflicts=copy|history   the other side of a conflict as a file beside it, or
                           in history only
  merge=none|text          text: where two machines changed different lines of a
                           text file, the conflict is merged by itself
  retention=all|RULES      which old revisions are kept: all of them, or what
                           rules say, with commas between: all=30d keeps
                           everything for 30 days; hourly=, daily=, weekly=,
                           monthly=, yearly= the last of each hour, day, and so
                           on, for a time (7d, 8w, 6m, 2y, or all: for good);
                           last=100 the newest 100. Try them first with folder retention
Of this node:
  mode=both|send|receive   send: nothing is brought to this disk;
                           receive: nothing changed on this disk is committed
  only=PATTERNS            what this disk keeps of the folder: patterns as
                           .gitignore has them, with commas between; ! takes
                           back, the last that matches decides. What is not kept
                           any more stays where it is, and may be removed once
                           the command has returned. only= keeps everything
  history=full|thin        thin: old versions that another machine keeps (with
                           history=full) are dropped here. Newest ones share
                           blocks with the files, where home and folder are on
                           one xfs or btrfs filesystem; else they are in the
                           files alone once another machine keeps them`,
		Example: `  lockstep folder set docs mode=receive
  lockstep folder set docs 'only=letters,/photos/2026'
  lockstep folder set docs 'only=*,!/videos'
  lockstep folder set docs retention=all=30d,daily=1y,monthly=all`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return runFolderSet(cmd.Context(), a, args[0], args[1:], acceptLoss)
		},
	}
	c.Flags().BoolVar(&acceptLoss, "accept-loss", false, "with history=thin: newest versions are in the files alone, also where nobody else keeps them; what you write over is then gone")
	return c
}

func runFolderSet(ctx context.Context, a *app, name string, pairs []string, acceptLoss bool) error {
	svc, err := a.service()
	if err != nil {
		return err
	}
	r := control.FolderSetRequest{Name: name, Set: make(map[string]string), AcceptLoss: acceptLoss}
	for _, p := range pairs {
		k, v, ok := strings.Cut(p, "=")
		if !ok || k == "" || v == "" && k != "only" {
			return badUsage("folder set: %q: want KEY=VALUE, see `lockstep folder set --help`", p)
		}
		if _, twice := r.Set[k]; twice {
			return badUsage("folder set: %s is given twice", k)
		}
		r.Set[k] = v
	}
	done := a.ifSlow("still at work: it may be storing what history needs of the folder; `lockstep status` says how far that is")
	res, err := svc.FolderSet(ctx, r)
	done()
	if err != nil {
		return err
	}
	if a.json {
		return printJSON(a.Out, res)
	}
	t := newTable("SETTING", "VALUE", "OF", "CAN BE")
	for _, s := range res.Settings {
		of := "the cluster"
		if s.Scope == control.ScopeNode {
			of = "this node"
		}
		t.add(s.Key, printable(s.Value), of, s.Values)
	}
	if err := t.print(a.Out); err != nil {
		return err
	}
	if p := r.Set["retention"]; p != "" && p != "all" {
		a.notice(fmt.Sprintf("what it does not keep is dropped on all machines after a day, or at once with `lockstep folder retention %s --apply`; without that flag it shows what goes", name))
	}
	return nil
}
