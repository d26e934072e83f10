package cli

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/internal/spelling"
)

// runSpace implements `status --space`.
func runSpace(ctx context.Context, a *app, o statusOptions) error {
	if o.watch || o.check || o.linearizable || o.ignored {
		return badUsage("status: --space cannot be combined with --watch, --check, --ignored or --linearizable")
	}
	svc, err := a.daemon.service()
	if err != nil {
		return err
	}
	s, err := api.OpSpace.Call(ctx, svc, api.SpaceRequest{Folder: o.folder})
	if err != nil {
		return err
	}
	if a.out.JSON {
		return output.PrintJSON(a.out.Stdout, s)
	}
	defer a.out.Notice(s.Warning)
	titles := titlesOf(ctx, svc)
	titles.addRemoved(ctx, svc)
	var text strings.Builder
	if err := writeUsage(&text, s, titles); err != nil {
		return err
	}
	for _, advice := range s.Advice {
		text.WriteString("\n")
		output.Wrap(&text, "", 0, render.WithCommands(advice.Summary, advice.Actions))
	}
	writeLosses(&text, s, machineTitlesOf(ctx, svc))
	if err := printLargest(&text, s.Largest); err != nil {
		return err
	}
	_, err = io.WriteString(a.out.Stdout, text.String())
	return err
}

// writeUsage says what each folder takes on this machine, and what else does.
func writeUsage(w *strings.Builder, s api.Space, titles folderTitles) error {
	t := output.NewTable("FOLDER", "CURRENT FILES", "THEIR STORED COPY", "OLDER VERSIONS", "TOTAL HERE")
	t.Right = map[int]bool{1: true, 2: true, 3: true, 4: true}
	anyRemoved := false
	for _, f := range s.Folders {
		name := titles.of(f.Name)
		if f.Removed {
			name += " (removed)"
			anyRemoved = true
		}
		total := f.Local + f.StoredCurrent + f.StoredOlder
		t.Add(name, output.Size(f.Local), output.Size(f.StoredCurrent), output.Size(f.StoredOlder), output.Size(total))
	}
	if err := t.Print(w); err != nil {
		return err
	}
	if anyRemoved {
		fmt.Fprintln(w, "removed folders are freed after 30 days, or by `lockstep folder destroy NAME`")
	}
	fmt.Fprintf(w, "stored on this machine for all folders, apart from files and reflinks: %s\n", output.Size(s.Packs))
	if held := s.HeldBack; held != nil {
		checkpoints := output.Plural(uint64(held.Checkpoints), "checkpoint", "checkpoints")
		fmt.Fprintf(w, "%s is held back by %s %s; %s\n", output.Size(held.Bytes), checkpoints, heldUntil(held), hintHeldBack)
	}
	if s.ReadCache > 0 {
		fmt.Fprintf(w, "cached for thumbnails, mounts, WebDAV and links: %s more, which `lockstep history gc` frees\n", output.Size(s.ReadCache))
	}
	writeUnfinishedUploads(w, s, titles)
	return nil
}

// writeUnfinishedUploads says whose unfinished uploads take space, and how to free it.
func writeUnfinishedUploads(w *strings.Builder, s api.Space, titles folderTitles) {
	if s.UnfinishedUploads == 0 {
		return
	}
	fmt.Fprintf(w, "unfinished uploads: %s more; one that nobody continues is deleted after a day\n", output.Size(s.UnfinishedUploads))
	for _, sender := range s.UploadSenders {
		from := "this machine's web interface"
		if sender.Name != "" {
			from = fmt.Sprintf("the %s %s, to %s", sender.Kind, shareLabel(sender.Name, sender.Label), titles.of(sender.Folder))
		}
		files := output.Plural(uint64(sender.Files), "file", "files")
		fmt.Fprintf(w, "  %s in %s from %s, kept until %s\n", output.Size(sender.Bytes), files, from, formatMinute(sender.Expires))
	}
	if len(s.UploadSenders) > 0 {
		fmt.Fprintln(w, "  to delete them now, use a folder's Space tab in `lockstep ui`; revoking a link, login or device also deletes its uploads")
	}
}

// writeLosses says what would be lost with each machine.
func writeLosses(w *strings.Builder, s api.Space, machines spelling.Titles) {
	if len(s.Losses) > 0 {
		w.WriteString("\n")
	}
	for _, loss := range s.Losses {
		name := output.Printable(machines.Of(loss.Machine))
		if loss.Backup {
			name = "the backup " + output.Printable(loss.Machine)
		}
		fmt.Fprintf(w, "losing %s would lose %s\n", name, loss.Summary)
	}
	if s.LossNotice != "" {
		output.Wrap(w, "", 0, s.LossNotice)
	}
}

// printLargest lists the files whose history takes the most room.
func printLargest(w io.Writer, files []api.FileSpace) error {
	if len(files) == 0 {
		return nil
	}
	if _, err := fmt.Fprint(w, "\nthe files whose history takes the most room:\n"); err != nil {
		return err
	}
	t := output.NewTable("STORED", "OLDER VERSIONS", "FILE")
	t.Right = map[int]bool{0: true, 1: true}
	for _, f := range files {
		t.Add(output.Size(f.Stored), strconv.Itoa(f.Versions), f.Folder+":"+output.Printable(f.Path))
	}
	return t.Print(w)
}
