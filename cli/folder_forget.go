package cli

import (
	"context"
	"fmt"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
)

// runForgetIgnored implements `folder forget --ignored`. args has a folder's name, or is empty.
func runForgetIgnored(ctx context.Context, a *app, args []string, dryRun bool) error {
	svc, err := a.daemon.service()
	if err != nil {
		return err
	}
	names := args
	if len(names) == 0 {
		folders, err := api.OpFolders.Call(ctx, svc, api.FoldersRequest{})
		if err != nil {
			return err
		}
		for _, f := range folders {
			if f.Subscribed {
				names = append(names, f.Name)
			}
		}
	}
	var results []api.ForgetIgnoredResult
	for _, name := range names {
		res, err := api.OpForgetIgnored.Call(ctx, svc, api.ForgetIgnoredRequest{Folder: name, DryRun: dryRun})
		if err != nil {
			return err
		}
		results = append(results, res)
		if !a.out.JSON {
			printForgotten(a, res)
		}
	}
	if a.out.JSON {
		return output.PrintJSONArray(a.out.Stdout, results)
	}
	if len(names) == 0 {
		fmt.Fprintln(a.out.Stdout, "this machine syncs no folders")
	}
	return nil
}

func printForgotten(a *app, res api.ForgetIgnoredResult) {
	paths := output.Plural(uint64(res.Paths), "path", "paths")
	switch {
	case res.Paths == 0:
		fmt.Fprintf(a.out.Stdout, "%s: no synced path matches an ignore rule\n", res.Folder)
	case res.DryRun:
		fmt.Fprintf(a.out.Stdout, "%s: would stop tracking %s; no files would be deleted\n", res.Folder, paths)
	default:
		fmt.Fprintf(a.out.Stdout, "%s: stopped tracking %s in revision %d; every machine keeps its copy\n", res.Folder, paths, res.Revision)
	}
	for _, p := range res.Matches.Sample {
		fmt.Fprintf(a.out.Stdout, "  %s\n", output.Printable(p.Path))
	}
	if more := res.Matches.Count - len(res.Matches.Sample); more > 0 {
		fmt.Fprintf(a.out.Stdout, "  and %d more\n", more)
	}
}
