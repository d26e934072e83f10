package cli

import (
	"context"
	"fmt"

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
	if a.out.json {
		out := jsonArray{w: a.out.stdout}
		err := api.OpIgnored.Call(ctx, svc, r, func(i api.Ignored) error { return out.add(i) })
		if err := a.out.warnIfPartial(err); err != nil {
			return err
		}
		return out.close()
	}
	var t *table
	err = api.OpIgnored.Call(ctx, svc, r, func(i api.Ignored) error {
		if t == nil {
			t = newTable("IGNORED", "RULE")
		}
		cells, err := ignoredRow(i)
		if err != nil {
			return err
		}
		return t.addTo(a.out.stdout, cells...)
	})
	if err := a.out.warnIfPartial(err); err != nil {
		return err
	}
	if t == nil {
		_, err := fmt.Fprintln(a.out.stdout, "nothing is ignored")
		return err
	}
	return t.print(a.out.stdout)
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
	by := fmt.Sprintf("%s:%d:%s", printable(file), i.RuleLine, printable(pattern))
	switch {
	case i.RuleFile == "":
		by = printable(pattern)
	case i.RuleLine == 0:
		by = fmt.Sprintf("%s cannot be used: %s", printable(file), printable(pattern))
	}
	return []string{i.Folder + ":" + printable(path), by}, nil
}
