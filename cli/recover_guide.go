package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/spelling"
)

// writeParagraph prints wrapped text.
func writeParagraph(w io.Writer, format string, args ...any) {
	var sb strings.Builder
	output.Wrap(&sb, "", 0, output.Printable(fmt.Sprintf(format, args...)))
	fmt.Fprint(w, sb.String())
}

func writeLostFolders(w io.Writer, names []string) {
	if len(names) > 0 {
		writeParagraph(w, "No remaining machine syncs or stores these folders: %s. "+
			"Their files can come back only from a backup or an excluded machine.", strings.Join(names, ", "))
	}
}

// confirmRecovery explains what a recovery would do, and has the user type the lost machine's name.
func confirmRecovery(ctx context.Context, a *app, svc api.Service) (mayBeStolen bool, _ error) {
	plan, err := requestRecovery(ctx, a, svc, api.RecoverRequest{DryRun: true})
	if err != nil {
		return false, err
	}
	if plan.Lost == "" { // This machine has stopped or was removed, so there is no name to type.
		return false, unconfirmedRecovery()
	}
	titles := machineTitlesOf(ctx, svc)
	plan = withTitles(plan, titles)
	w := a.prompt.Stderr
	writeParagraph(w, "This machine cannot reach: %s.", strings.Join(plan.Unreachable, ", "))
	writeParagraph(w, "It may merely be away from them, as on a holiday. If so, stop here: your changes are kept "+
		"until it is back. Otherwise, first switch on every machine that still works. Files and older versions "+
		"that only the unreachable machines have will be missing.")
	writeLostFolders(w, plan.LostFolders)
	writeParagraph(w, "If %s was stolen or mislaid, it must be locked out. Each of your other machines then needs "+
		"a new invite.", plan.Lost)
	declined := errors.New("declined")
	err = a.prompt.Confirm(ctx, "Could someone else have it?", declined)
	if err != nil && !errors.Is(err, declined) {
		return false, err
	}
	mayBeStolen = err == nil
	if len(plan.Following) > 0 && !mayBeStolen {
		writeParagraph(w, "These machines will follow by themselves: %s.", strings.Join(plan.Following, ", "))
	}
	if len(plan.Suspended) > 0 {
		writeParagraph(w, "All shares will be suspended, and you can then resume each.")
	}
	for _, backup := range plan.LostBackups {
		writeParagraph(w, "If %s received files while it was alone, the backup %s may have them. "+
			"You get them back when you reconnect it, in the last step.", titles.Of(backup.Writer), backup.Name)
	}
	answer, err := a.prompt.AskText(ctx, fmt.Sprintf("If %s is gone for good, type its name:", plan.Lost))
	if err != nil {
		return false, err
	}
	if spelling.MachineName(answer) != spelling.MachineName(plan.Lost) {
		return false, errors.New("recover: that is not its name; nothing was changed")
	}
	return mayBeStolen, nil
}

// offerShares asks about each suspended share, and returns those that stay suspended.
func offerShares(ctx context.Context, a *app, svc api.Service) (left []api.ShareName, _ error) {
	shares, err := api.OpShares.Call(ctx, svc, api.SharesRequest{})
	if err != nil {
		return nil, err
	}
	declined := errors.New("declined")
	devices := make(map[string]bool)
	titles := titlesOf(ctx, svc)
	for _, g := range shares.Guests {
		isRepeat := g.Kind == api.ShareKindDevice && devices[g.Name]
		if g.State != api.GuestSuspended || isRepeat {
			continue
		}
		name, folder := cmp.Or(guestTitle(g), g.Name), titles.of(g.Folder)
		question := fmt.Sprintf("Resume the %s %q of %s (%s)? Say no if you had revoked it.",
			g.Kind, name, folder, shareTerms(g))
		if g.Kind == api.ShareKindDevice {
			devices[g.Name] = true
			question = fmt.Sprintf("Resume the device %q in all its folders? Say no if you had revoked any.", name)
		}
		if g.Kind == api.ShareKindPerson {
			question = fmt.Sprintf("Let %q use %s again (%s)? Say no if you had taken it away.", name, folder, shareTerms(g))
		}
		err := a.prompt.Confirm(ctx, question, declined)
		if err == nil {
			err = runShareSet(ctx, a, api.ShareSetRequest{Folder: g.Folder, Name: g.Name, Resume: true})
		}
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if err == nil {
			continue
		}
		left = append(left, api.ShareName{Folder: g.Folder, Name: g.Name, Title: name, FolderTitle: folder})
		if !errors.Is(err, declined) {
			a.out.Notice(api.TerminalText(err))
		}
	}
	return left, nil
}

// offerBackups asks for the location and keys of each lost backup, and returns those that the user skips.
func offerBackups(ctx context.Context, a *app, svc api.Service, lost []api.LostBackup) ([]api.LostBackup, error) {
	var skipped []api.LostBackup
	for _, backup := range lost {
		writeParagraph(a.prompt.Stderr, "%s kept the backup %s. This machine can continue it.",
			backup.Writer, backup.Name)
		for {
			location, err := askLocation(ctx, a, "Its directory or URL (leave empty to skip):")
			if err != nil {
				return nil, err
			}
			if location == "" {
				skipped = append(skipped, backup)
				break
			}
			err = reconnectBackup(ctx, a, svc, api.BackupAddRequest{Name: backup.Name, URL: location})
			if err == nil {
				break
			}
			a.out.Notice(api.TerminalText(err))
		}
	}
	return skipped, nil
}

// askAccess asks for the credentials and the recovery key of the backup that r locates.
func askAccess(ctx context.Context, a *app, r *api.BackupAddRequest) (err error) {
	if err := resolveLocation(a.env, r); err != nil {
		return err
	}
	if strings.HasPrefix(r.URL, "s3://") {
		readAWSEnvironment(a.env, r)
		if err := askBucketAccess(ctx, a, r); err != nil {
			return err
		}
	}
	r.Key, err = recoveryKey(ctx, a, "")
	return err
}

// reconnectBackup asks for the keys of the backup that r names and locates, and makes this machine its writer.
func reconnectBackup(ctx context.Context, a *app, svc api.Service, r api.BackupAddRequest) error {
	if err := askAccess(ctx, a, &r); err != nil {
		return err
	}
	progress := a.out.StartProgress("checking the backup, and fetching any newer files")
	res, err := api.OpBackupReconnect.Call(ctx, svc, r)
	progress.Stop()
	if err != nil {
		return err
	}
	writeRescued(a.out.Stdout, res.Rescued)
	_, err = fmt.Fprintf(a.out.Stdout, "this machine now makes backup %s\n", r.Name)
	return err
}

// writeRescued says where the files are that only a backup had.
func writeRescued(w io.Writer, rescued []api.Rescued) {
	for _, r := range rescued {
		if r.Files > 0 {
			files := output.Plural(uint64(r.Files), "file", "files")
			fmt.Fprintf(w, "rescued %s of %s that only the backup had:\n", files, output.Printable(r.Folder))
			fmt.Fprintf(w, "  %s\n", output.Printable(r.Path))
		}
		if r.Files > 0 && !r.Synced {
			writeParagraph(w, "That directory is not synced or backed up. Move what you want to keep into a folder.")
		}
		for _, name := range r.Incomplete {
			fmt.Fprintf(w, "lost, because its backup is incomplete: %s\n", output.Printable(r.Folder+":"+name))
		}
	}
}

// askBucketAccess asks for the S3 settings that r lacks.
func askBucketAccess(ctx context.Context, a *app, r *api.BackupAddRequest) (err error) {
	if r.Endpoint == "" {
		if r.Endpoint, err = a.prompt.AskText(ctx, "URL of the S3 server (leave empty for AWS):"); err != nil {
			return err
		}
	}
	if r.AccessKey != "" {
		return nil
	}
	r.AccessKey, err = a.prompt.AskText(ctx, "Access key ID (leave empty to use this machine's AWS settings):")
	if err != nil || r.AccessKey == "" {
		return err
	}
	secret, err := a.prompt.AskSecret(ctx, "Secret access key: ")
	r.SecretKey = strings.TrimSpace(string(secret))
	return err
}
