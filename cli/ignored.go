package cli

import (
	"context"
	"fmt"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
)

// runIgnored implements `status --ignored`.
func runIgnored(ctx context.Context, a *app, o statusOptions) error {
	if o.watch || o.check || o.linearizable {
		return badUsage("status: --ignored cannot be combined with --watch, --check or --linearizable")
	}
	svc, err := a.daemon.service()
	if err != nil {
		return err
	}
	r := api.IgnoredRequest{Folder: o.folder}
	if a.out.JSON {
		out := output.NewJSONArray(a.out.Stdout)
		err := api.OpIgnored.Call(ctx, svc, r, func(i api.Ignored) error { return out.Add(i) })
		if err := warnIfPartial(a.out, err); err != nil {
			return err
		}
		return out.Close()
	}
	var t *output.Table
	err = api.OpIgnored.Call(ctx, svc, r, func(i api.Ignored) error {
		if t == nil {
			t = output.NewTable("IGNORED", "RULE")
		}
		cells, err := ignoredRow(i)
		if err != nil {
			return err
		}
		return t.AddTo(a.out.Stdout, cells...)
	})
	if err := warnIfPartial(a.out, err); err != nil {
		return err
	}
	if t == nil {
		_, err := fmt.Fprintln(a.out.Stdout, "nothing is ignored")
		return err
	}
	return t.Print(a.out.Stdout)
}

// ignoredRow formats a path and its rule as FILE:LINE:PATTERN. Directories get a trailing
// slash.
func ignoredRow(i api.Ignored) ([]string, error) {
	path, err := api.DecodePath(i.Path, i.PathB64)
	if err != nil {
		return nil, err
	}
	file, err := api.DecodePath(i.RuleFile, i.RuleFileB64)
	if err != nil {
		return nil, err
	}
	pattern, err := api.DecodePath(i.RulePattern, i.RulePatternB64)
	if err != nil {
		return nil, err
	}
	if i.Kind == "directory" {
		path += "/"
	}
	by := fmt.Sprintf("%s:%d:%s", output.Printable(file), i.RuleLine, output.Printable(pattern))
	switch {
	case i.RuleFile == "":
		by = output.Printable(pattern)
	case i.RuleLine == 0:
		by = fmt.Sprintf("%s cannot be used: %s", output.Printable(file), output.Printable(pattern))
	}
	return []string{i.Folder + ":" + output.Printable(path), by}, nil
}
