package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
)

func newShowCommand(a *app) *cobra.Command {
	var r api.ShowRequest
	var checkpoint string
	cmd := &cobra.Command{
		Use:   "show FOLDER@REV",
		Short: "Show all changes of one revision",
		Long: `Show a commit's time, machine, message and changed paths. Use FOLDER:path@REV to
list only the changes under that path.`,
		Example: `  lockstep history show docs@head
  lockstep history show docs:letters@12 -n 20`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if r.Target, r.Rev, err = a.env.targetRev(args[0]); err != nil {
				return err
			}
			if r.Limit < 0 {
				return badUsage("show: invalid -n %d: use a positive number, or 0 for all", r.Limit)
			}
			r.Target.Checkpoint = checkpoint
			return runShow(cmd.Context(), a, r)
		},
	}
	cmd.Flags().IntVarP(&r.Limit, "number", "n", 0, "list at most `N` changes (default: all)")
	addCheckpointFlag(cmd, &checkpoint)
	return cmd
}

func runShow(ctx context.Context, a *app, r api.ShowRequest) error {
	svc, err := a.daemon.service()
	if err != nil {
		return err
	}
	if a.out.JSON {
		return showJSON(ctx, a, svc, r)
	}
	t := newChangeTable()
	var commit api.LogCommit
	listed := 0
	err = api.OpShow.Call(ctx, svc, r, func(it api.ShowItem) error {
		if it.Commit != nil {
			commit = it.Commit.LogCommit
			a.out.Notice(it.Commit.Notice)
			return printCommit(a, it.Commit)
		}
		listed++
		return t.add(a.out.Stdout, *it.Change)
	})
	if err != nil {
		return err
	}
	if err := t.t.Print(a.out.Stdout); err != nil {
		return err
	}
	var notes []string
	if commit.Tally != nil && commit.Tally.Files+commit.Tally.Directories > 0 {
		notes = append(notes, summarizeChanges(*commit.Tally))
	}
	if r.Limit > 0 && listed >= r.Limit && uint64(listed) < commit.Changes {
		notes = append(notes, fmt.Sprintf("only the first %d changes are listed", r.Limit))
	}
	if len(notes) > 0 {
		_, err = fmt.Fprintln(a.out.Stdout, strings.Join(notes, "; "))
	}
	return err
}

func printCommit(a *app, c *api.ShowCommit) error {
	name := c.Folder + "@" + api.FormatRevision(c.Revision)
	for _, t := range c.Tags {
		name += ", " + c.Folder + "@" + t
	}
	why := c.Origin
	switch c.Origin {
	case "rollback":
		why = fmt.Sprintf("rollback to revision %d", c.Target)
	case "undo":
		why = fmt.Sprintf("undo of revision %d", c.Target)
	}
	if c.Move != nil {
		why = describeMove(*c.Move)
	}
	fmt.Fprintf(a.out.Stdout, "revision  %s\ntime      %s\nby        %s (%s)\n", name, withSaved(output.Time(c.Time), c.Save), cmp.Or(c.NodeTitle, c.Node), why)
	if c.Carrier != "" {
		fmt.Fprintf(a.out.Stdout, "carrier   %s\n", describeCarrier(c.Save))
	}
	if c.Message != "" {
		fmt.Fprintf(a.out.Stdout, "message   %s\n", output.Printable(c.Message))
	}
	_, err := fmt.Fprintf(a.out.Stdout, "hash      %s\n\n", cmp.Or(c.Hash, "none until it is committed"))
	return err
}

func showJSON(ctx context.Context, a *app, svc api.Service, r api.ShowRequest) error {
	var doc *jsonDoc
	err := api.OpShow.Call(ctx, svc, r, func(it api.ShowItem) (err error) {
		if it.Commit != nil {
			doc, err = newJSONDoc(a.out.Stdout, it.Commit)
			return err
		}
		return doc.items.Add(it.Change)
	})
	if err != nil {
		return err
	}
	return doc.close()
}

// changeTable prints changed paths. Paths that only moved with a renamed directory are not listed.
type changeTable struct {
	t *output.Table
}

func newChangeTable() *changeTable {
	t := output.NewTable("ACTION", "KIND", "SIZE", "PATH")
	t.Right = map[int]bool{2: true}
	return &changeTable{t: t}
}

func (c *changeTable) add(w io.Writer, x api.PathChange) error {
	if x.MovedWithParent {
		return nil
	}
	return c.t.AddTo(w, x.Action, changeKind(x), changeSize(x), changePath(x))
}

func changeKind(x api.PathChange) string {
	switch {
	case x.New == nil && x.Old == nil:
		return ""
	case x.New == nil:
		return x.Old.Kind
	case x.Old != nil && x.Old.Kind != x.New.Kind && x.Action != "create":
		return x.Old.Kind + " -> " + x.New.Kind
	}
	return x.New.Kind
}

// changeSize formats the SIZE column: the size, the change in size, or the changed attribute.
func changeSize(x api.PathChange) string {
	file := func(s *api.PathState) bool { return s != nil && s.Kind == "file" }
	if x.Action == "attributes" && x.Old != nil && x.New != nil {
		switch {
		case x.Old.Mode != x.New.Mode:
			return x.Old.Mode + " -> " + x.New.Mode
		case x.Old.User != x.New.User || x.Old.Group != x.New.Group:
			return "owner"
		case !slices.Equal(x.Old.Xattrs, x.New.Xattrs):
			return "xattrs"
		}
	}
	switch {
	case x.Action == "attributes" && x.New != nil && x.New.MTime != nil:
		return "mtime"
	case file(x.Old) && file(x.New) && x.Old.Size != x.New.Size:
		return output.Size(x.Old.Size) + " -> " + output.Size(x.New.Size)
	case file(x.New):
		return output.Size(x.New.Size)
	case file(x.Old) && x.New == nil:
		return output.Size(x.Old.Size)
	}
	return ""
}

func changePath(x api.PathChange) string {
	s := output.Printable(x.Path)
	switch {
	case x.From == "":
	case x.Action == "rename" && x.Edited:
		s += " <- " + output.Printable(x.From) + " (edited)"
	case x.Action == "rename":
		s += " <- " + output.Printable(x.From)
	case x.Action == "create":
		s += " (copy of " + output.Printable(x.From) + ")"
	default:
		s += " (compared with " + output.Printable(x.From) + ")"
	}
	if x.New != nil && x.New.Provisional {
		s += provisionalNote
	}
	return s
}

// jsonDoc streams a JSON object whose last field is a long array.
type jsonDoc struct {
	w     io.Writer
	items *output.JSONArray
}

// newJSONDoc prints head's fields; the list follows under the key "list".
func newJSONDoc(w io.Writer, head any) (*jsonDoc, error) {
	raw, err := json.Marshal(head)
	if err != nil {
		return nil, err
	}
	_, err = fmt.Fprintf(w, "%s,\"list\":", raw[:len(raw)-1])
	return &jsonDoc{w: w, items: output.NewJSONArray(w)}, err
}

func (d *jsonDoc) close() error {
	end := "\n]}\n"
	if d.items.Len() == 0 {
		end = "[]}\n"
	}
	_, err := io.WriteString(d.w, end)
	return err
}
