package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/cli/timespec"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/node"
	"github.com/lockstep-sync/lockstep/internal/shell"
)

func newShareCommand(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "share",
		Short: "Share one folder with someone else, or accept a share",
		Long: `Give another person, a work laptop or a rented server one folder, read-only or
read-write. Such a guest sees nothing of your other folders, or of this folder's
past. To add a machine that you trust with everything, use "lockstep invite".`,
		Example: `  lockstep share add photos alice --write
  lockstep share accept TOKEN ~/photos`,
	}
	cmd.AddCommand(newShareAddCommand(a), newShareAcceptCommand(a), newShareLinkCommand(a), newShareLsCommand(a), newShareSetCommand(a), newShareRmCommand(a))
	return requireSubcommand(cmd)
}

const allowHooksUsage = "let the guest change hooks and settings that run code"

// shareLimits holds the flags that limit a share. Each is empty if it was not given.
type shareLimits struct{ expires, quota string }

func (l *shareLimits) flags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&l.expires, "expires", "", "end the share at `TIME`: 30d, 2027-06-30 or never")
	cmd.Flags().StringVar(&l.quota, "quota", "", "let the guest add `SIZE` in all: 500MB, 5GB or none")
}

// expiry returns the time that --expires names, or zero for never.
func (l shareLimits) expiry(now time.Time) (time.Time, error) {
	if l.expires == "" || l.expires == "never" {
		return time.Time{}, nil
	}
	if age, ok := timespec.ParseAge(l.expires); ok && age > 0 {
		return now.Add(age), nil
	}
	if t, ok := timespec.Parse(l.expires, now); ok && t.After(now) {
		return t, nil
	}
	return time.Time{}, badUsage("invalid --expires %q: use a duration such as 12h or 30d, a future date such as %s, or never",
		l.expires, now.AddDate(0, 1, 0).Format(time.DateOnly))
}

// bytes returns the size that --quota names, or 0 for none.
func (l shareLimits) bytes() (int64, error) {
	if l.quota == "" || l.quota == "none" {
		return 0, nil
	}
	n, err := node.ParseSize(l.quota)
	if err != nil || n == 0 { // Someone who types 0 does not mean unlimited.
		return 0, badUsage("invalid --quota %q: use a size such as 500MB or 5GB, or none", l.quota)
	}
	return n, nil
}

func newShareAddCommand(a *app) *cobra.Command {
	var r api.ShareAddRequest
	var limits shareLimits
	cmd := &cobra.Command{
		Use:   "add FOLDER[:DIR] NAME",
		Short: "Invite a guest to one folder, or create a login",
		Long: `Print an invitation to FOLDER, which the guest passes to "lockstep share accept".
It works once, for one machine, within seven days. Anyone who has it can use it.
The guest's changes appear in history under NAME. Running this again before the
guest has accepted replaces the invitation.

The guest gets the files that the folder has now, and every version from now on.
It must be able to connect to one of your machines.

With --webdav, print an address, user name and password for a browser or a
WebDAV app instead. That needs "lockstep public on" on one of your machines.
Such a login can be limited to the directory DIR. With --upload-only, it can add
files and list its own, but cannot download anything or change other files.

Even with --write, nobody can change hooks and settings that run code on your
machines, such as .husky, .envrc and .vscode, unless you give --allow-hooks. A
guest also has to accept with --trust to sync them.

A quota counts all that the guest has ever added, because history keeps it.`,
		Example: `  lockstep share add photos alice
  lockstep share add trip bob --write --quota 5GB --expires 30d
  lockstep share add photos:wedding "Sam Müller" --webdav --write
  lockstep share add photos phone --webdav --upload-only`,
		Args: cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			r.Folder = args[0]
			if strings.Contains(args[0], ":") {
				target, err := a.env.target(args[0])
				if err != nil {
					return err
				}
				r.Folder = target.Folder
				r.Path = target.Rel
			}
			r.Name = args[1]
			if err := checkLoginFlags(r); err != nil {
				return err
			}
			return runShareAdd(cmd.Context(), a, r, limits)
		},
	}
	cmd.Flags().BoolVar(&r.Write, "write", false, "let the guest add, change and delete files")
	cmd.Flags().BoolVar(&r.AllowHooks, "allow-hooks", false, allowHooksUsage)
	cmd.Flags().BoolVar(&r.WebDAV, "webdav", false, "create a WebDAV login in place of an invitation")
	cmd.Flags().BoolVar(&r.UploadOnly, "upload-only", false, "let the WebDAV login only add files")
	limits.flags(cmd)
	return cmd
}

func runShareAdd(ctx context.Context, a *app, r api.ShareAddRequest, limits shareLimits) (err error) {
	if r.Expires, err = limits.expiry(a.env.now()); err != nil {
		return err
	}
	if r.Quota, err = limits.bytes(); err != nil {
		return err
	}
	svc, err := a.daemon.service()
	if err != nil {
		return err
	}
	invitation, err := api.OpShareAdd.Call(ctx, svc, r)
	if err != nil {
		return err
	}
	if a.out.JSON {
		return output.PrintJSON(a.out.Stdout, invitation)
	}
	titles := titlesOf(ctx, svc)
	if r.WebDAV {
		return printLogin(a.out, invitation, titles)
	}
	fmt.Fprint(a.out.Stderr, explainInvitation(invitation, titles))
	_, err = fmt.Fprintln(a.out.Stdout, invitation.Token)
	return err
}

// explainInvitation says what the guest will see, and how it accepts.
func explainInvitation(inv api.ShareInvitation, titles folderTitles) string {
	folder := titles.of(inv.Folder)
	var sb strings.Builder
	say := func(format string, args ...any) { output.Wrap(&sb, "", 2, fmt.Sprintf(format, args...)) }
	say("invited %s to %s: %s", shareLabel(inv.Name, inv.Label), folder, shareTerms(inv.Guest))
	if inv.Replaced {
		say("the earlier invitation for %s no longer works", inv.Name)
	}
	say("%s will see the files that %s has now, all later versions, and the names and addresses of your machines", inv.Name, folder)
	say("%s will not see your other folders, earlier versions, files that are already deleted, or ignored files that have never synced", inv.Name)
	accept := "lockstep share accept TOKEN"
	if inv.AllowHooks {
		say("%s can run programs on your machines through hooks, and must accept with --trust to sync them", inv.Name)
		accept += " --trust"
	}
	if inv.Notice != "" {
		output.Wrap(&sb, "warning: ", 2, output.OneLine(withCommands(inv.Notice, inv.Cause)))
	}
	say("send this invitation privately; it works once, until %s", output.Time(inv.AcceptBy))
	say("on the guest's machine, run: %s", accept)
	return sb.String()
}

func accessLabel(write bool) string {
	if write {
		return "read-write"
	}
	return "read-only"
}

// hooksLabel follows an accessLabel.
func hooksLabel(allowed bool) string {
	if allowed {
		return ", hooks allowed"
	}
	return ""
}

// shareTerms describes a guest's rights and limits.
func shareTerms(g api.Guest) string {
	terms := rightsLabel(g)
	if g.Quota > 0 {
		terms += ", with a quota of " + output.Size(g.Quota)
	}
	if !g.Expires.IsZero() {
		terms += ", until " + output.Time(g.Expires)
	}
	return terms
}

type shareSetOptions struct {
	write, readOnly, resume bool
	allowHooks, refuseHooks bool
	limits                  shareLimits
}

func newShareSetCommand(a *app) *cobra.Command {
	var o shareSetOptions
	cmd := &cobra.Command{
		Use:   "set FOLDER NAME",
		Short: "Change a guest's rights, quota or expiry",
		Long: `Change the share of FOLDER with the guest NAME. What you do not name stays as it
is. A guest whose share has expired continues if you extend it. After --write,
the changes that the guest made while it could only read are sent too.
--allow-hooks=false takes back --allow-hooks, but removes no files.

Removing a machine suspends the shares that it created or last changed, and
"lockstep recover" suspends all shares. Use --resume for those you still want.`,
		Example: `  lockstep share set photos alice --write --quota 10GB
  lockstep share set trip bob --read-only --expires never`,
		Args: cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("write") && !o.write {
				o.readOnly = true
			}
			o.refuseHooks = cmd.Flags().Changed("allow-hooks") && !o.allowHooks
			r, err := o.request(args[0], args[1], a.env.now())
			if err != nil {
				return err
			}
			return runShareSet(cmd.Context(), a, r)
		},
	}
	cmd.Flags().BoolVar(&o.write, "write", false, "let the guest add, change and delete files")
	cmd.Flags().BoolVar(&o.readOnly, "read-only", false, "stop taking the guest's changes")
	cmd.Flags().BoolVar(&o.allowHooks, "allow-hooks", false, allowHooksUsage)
	cmd.Flags().BoolVar(&o.resume, "resume", false, "resume a suspended share")
	o.limits.flags(cmd)
	return cmd
}

func (o shareSetOptions) request(folder, name string, now time.Time) (api.ShareSetRequest, error) {
	r := api.ShareSetRequest{Folder: folder, Name: name, Resume: o.resume, NeverExpires: o.limits.expires == "never"}
	switch {
	case o == shareSetOptions{}:
		return r, badUsage("share set: say what to change: " +
			"--write, --read-only, --allow-hooks, --quota, --expires or --resume")
	case o.write && o.readOnly:
		return r, badUsage("share set: --write and --read-only cannot be used together")
	case o.write || o.readOnly:
		r.Write = &o.write
	}
	if o.allowHooks || o.refuseHooks {
		r.AllowHooks = &o.allowHooks
	}
	quota, err := o.limits.bytes()
	if err != nil {
		return r, err
	}
	if o.limits.quota != "" {
		r.Quota = &quota
	}
	r.Expires, err = o.limits.expiry(now)
	return r, err
}

// resumeAdvice says what to expect of a guest whose share has been resumed.
func resumeAdvice(g api.Guest) string {
	return fmt.Sprintf("%s carries on within a minute of being online, if one of your machines is at an address "+
		"that it knows; if `lockstep share ls` shows no contact by then, run `%s` and `%s` with the same rights, "+
		"and have it accept in the same directory, which keeps its files",
		g.Name, commandForShare("rm", g), commandForShare("add", g))
}

// commandForShare returns the subcommand of "share" with that name, applied to g.
func commandForShare(name string, g api.Guest, flags ...string) shell.Command {
	return shell.Commandf("lockstep share %s %s %s", name, g.Folder, g.Name).With(flags...)
}

func runShareSet(ctx context.Context, a *app, r api.ShareSetRequest) error {
	svc, err := a.daemon.service()
	if err != nil {
		return err
	}
	changed, err := api.OpShareSet.Call(ctx, svc, r)
	if err != nil {
		return err
	}
	if a.out.JSON {
		return output.PrintJSON(a.out.Stdout, changed)
	}
	g := changed.Guest
	if r.Resume && g.State == api.GuestActive && !g.Gone {
		fmt.Fprintf(a.out.Stdout, "resumed %s\n", g.Name)
	}
	titles := titlesOf(ctx, svc)
	if g.Kind == api.ShareKindLink {
		fmt.Fprintf(a.out.Stdout, "the link %s to %s is %s\n", cmp.Or(guestTitle(g), g.Name), linkTarget(g, titles), shareTerms(g))
	} else {
		fmt.Fprintf(a.out.Stdout, "%s is shared with %s: %s\n", sharedPlace(g, titles), cmp.Or(guestTitle(g), g.Name), shareTerms(g))
	}
	setsExpiry := r.NeverExpires || !r.Expires.IsZero()
	if setsExpiry && g.Kind == api.ShareKindLink && g.State == api.GuestActive {
		fmt.Fprintln(a.out.Stdout, "its URL stays the same, and works again if it had expired")
	}
	if r.AllowHooks != nil && g.AllowHooks && g.Accepted && !usesSite(g) {
		fmt.Fprintf(a.out.Stdout, "hooks sync only if %s accepted with --trust; if not, run `%s` and invite %[1]s again with --write --allow-hooks\n",
			g.Name, commandForShare("rm", g))
	}
	if r.Write != nil && g.Write && g.Accepted && !usesSite(g) {
		fmt.Fprintf(a.out.Stdout, "any changes that %s made while the share was read-only will now be sent\n", g.Name)
	}
	if r.Resume && g.State == api.GuestActive && !g.Online && !usesSite(g) {
		var sb strings.Builder
		output.Wrap(&sb, "", 2, resumeAdvice(g))
		fmt.Fprint(a.out.Stdout, sb.String())
	}
	err = printShareAdvice(a.out.Stdout, []api.Guest{g}, titles)
	fmt.Fprint(a.out.Stderr, explainWarnings(changed.Warnings))
	return err
}

// printShareAdvice says how to revive the first share that is suspended, and the first that has expired.
func printShareAdvice(w io.Writer, guests []api.Guest, titles folderTitles) error {
	var sb strings.Builder
	advised := make(map[api.GuestState]bool)
	for _, g := range guests {
		var format string
		var remedy shell.Command
		switch {
		case g.Left:
			format = "%[2]s has left %[1]s; to end its access, run `%[3]s`"
			remedy = commandForShare("rm", g)
		case g.NeedsQuota:
			format = "%[2]s has files waiting for quota; to allow more, run `%[3]s`"
			remedy = commandForShare("set", g, "--quota", "SIZE")
		case g.Gone && g.State != api.GuestExpired:
			format = "%[2]s shows nothing until what it showed is brought back; to end it, run `%[3]s`"
			remedy = commandForShare("rm", g)
		case g.Replaced:
			format = "%[2]s is suspended, because what it showed may have been replaced; if all that is there now may be shared, run `%[3]s`"
			remedy = commandForShare("set", g, "--resume")
		case g.State == api.GuestSuspended && g.Device != "" && !advised[g.State]:
			format = "the link %[2]s is suspended; resume its device (see `lockstep device ls`), " +
				"and if that is not enough, run `%[3]s`"
			remedy = commandForShare("set", g, "--resume")
		case advised[g.State]:
			continue
		case g.State == api.GuestSuspended:
			format = "the share with %[2]s is suspended; to resume it, run `%[3]s`"
			remedy = commandForShare("set", g, "--resume")
		case g.State == api.GuestExpired && g.Accepted:
			format = "the share with %[2]s has expired; to extend it, run `%[3]s`"
			remedy = commandForShare("set", g, "--expires", "TIME")
		case g.State == api.GuestExpired:
			format = "the invitation for %[2]s has expired; for a new one, run `%[3]s`"
			remedy = commandForShare("add", g)
		default:
			continue
		}
		if !g.Left && !g.Gone && !g.Replaced {
			advised[g.State] = true
		}
		output.Wrap(&sb, "", 2, fmt.Sprintf(format, titles.of(g.Folder), cmp.Or(guestTitle(g), g.Name), remedy))
	}
	_, err := io.WriteString(w, sb.String())
	return err
}

func newShareRmCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "rm FOLDER NAME",
		Short: "Revoke a guest's access or invitation",
		Long: `Stop sharing FOLDER with the guest NAME. The guest keeps the files that it has,
and its changes stay in your history. A warning names each machine of yours that
has not heard of this, and would still let the guest read.

To give up a folder that someone shares with you, use "lockstep folder rm".`,
		Args: cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			return runShareRm(cmd.Context(), a, api.ShareRemoveRequest{Folder: args[0], Name: args[1]})
		},
	}
}

func runShareRm(ctx context.Context, a *app, r api.ShareRemoveRequest) error {
	svc, err := a.daemon.service()
	if err != nil {
		return err
	}
	revoked, err := api.OpShareRemove.Call(ctx, svc, r)
	if err != nil {
		return err
	}
	if a.out.JSON {
		return output.PrintJSON(a.out.Stdout, revoked)
	}
	g := revoked.Guest
	format := "revoked the invitation to %[1]s for %[2]s\n"
	switch {
	case g.Kind == api.ShareKindDevice:
		format = "took %s away from the device %s; to revoke any other folders too, run `%[3]s`\n"
	case usesSite(g):
		format = "revoked the " + string(g.Kind) + " %[2]s for %[1]s\n"
	case g.Accepted:
		format = "stopped sharing %[1]s with %[2]s, who keeps the files received so far\n"
	}
	_, err = fmt.Fprintf(a.out.Stdout, format, titlesOf(ctx, svc).of(g.Folder), g.Name, shell.Commandf("lockstep device rm %s", g.Name))
	fmt.Fprint(a.out.Stderr, explainWarnings(revoked.Warnings))
	return err
}

func newShareLsCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "ls [FOLDER]",
		Short: "List your guests, logins and links, and accepted shares",
		Args:  cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return runShareLs(cmd.Context(), a, api.SharesRequest{Folder: strings.Join(args, "")})
		},
	}
}

func runShareLs(ctx context.Context, a *app, r api.SharesRequest) error {
	svc, err := a.daemon.service()
	if err != nil {
		return err
	}
	shares, err := api.OpShares.Call(ctx, svc, r)
	if err != nil {
		return err
	}
	w := a.out.Stdout
	needsSite := slices.ContainsFunc(shares.Guests, usesSite)
	if !needsSite {
		shares.Warnings = nil // They concern only links and logins.
	}
	if a.out.JSON {
		return output.PrintJSON(w, shares)
	}
	if len(shares.Guests)+len(shares.Accepted) == 0 {
		_, err := fmt.Fprintln(w, "nothing is shared; invite a guest with `lockstep share add FOLDER NAME`")
		return err
	}
	titles := titlesOf(ctx, svc)
	if len(shares.Guests) > 0 {
		if err := printGuests(w, shares.Guests, titles); err != nil {
			return err
		}
	}
	if needsSite {
		fmt.Fprint(w, explainSite(shares.Serving))
	}
	if len(shares.Accepted) == 0 {
		return nil
	}
	if len(shares.Guests) > 0 {
		fmt.Fprintln(w)
	}
	return printAcceptedShares(w, shares.Accepted, titles)
}

func printGuests(w io.Writer, guests []api.Guest, titles folderTitles) error {
	header := []string{"FOLDER", "GUEST", "STATE", "ACCESS", "USED", "EXPIRES", "LAST CONTACT"}
	withKinds := slices.ContainsFunc(guests, usesSite)
	if withKinds {
		header[1] = "NAME"
		header = append(header, "KIND")
	}
	t := output.NewTable(header...)
	for _, g := range guests {
		expires := g.Expires
		if !g.Accepted {
			expires = g.AcceptBy
		}
		row := []string{
			titles.of(g.Folder), guestName(g), guestStateLabel(g), rightsLabel(g),
			usageLabel(g.Used, g.Quota), formatMinute(expires), contactLabel(g.Online, g.LastContact),
		}
		if withKinds {
			row = append(row, kindLabel(g, titles))
		}
		t.Add(row...)
	}
	if err := t.Print(w); err != nil {
		return err
	}
	return printShareAdvice(w, guests, titles)
}

func printAcceptedShares(w io.Writer, folders []api.SharedFolder, titles folderTitles) error {
	t := output.NewTable("FOLDER", "SHARED BY", "STATE", "ACCESS", "USED", "EXPIRES", "LAST CONTACT")
	for _, f := range folders {
		s := f.Share
		t.Add(titles.of(f.Name), output.Printable(s.Owner), string(s.State), accessLabel(s.Write)+hooksLabel(s.AllowHooks),
			usageLabel(s.Used, s.Quota), formatMinute(s.Expires),
			contactLabel(s.State == api.LinkConnected, s.LastContact))
	}
	return t.Print(w)
}

func guestStateLabel(g api.Guest) string {
	if g.Left {
		return "left"
	}
	return string(g.State)
}

func usageLabel(used, quota int64) string {
	if quota == 0 {
		return output.Size(used)
	}
	return output.Size(used) + " of " + output.Size(quota)
}

func contactLabel(online bool, last time.Time) string {
	if online {
		return "now"
	}
	return formatMinute(last)
}

// formatMinute is like output.Time without the seconds.
func formatMinute(t time.Time) string {
	if t.IsZero() {
		return "-"
	}
	return t.Local().Format("2006-01-02 15:04")
}

// writeSharing says who shares a folder with this machine, or with whom it is shared.
func writeSharing(w *strings.Builder, indent string, f api.FolderStatus) {
	if len(f.Guests) > 0 {
		output.Wrap(w, indent, len(indent), "shared with "+listNames(f.Guests))
	}
	s := f.Share
	if s == nil {
		return
	}
	if isRevoked(f) {
		output.Wrap(w, indent, len(indent), fmt.Sprintf("was shared by %q", s.Owner))
		return
	}
	text := fmt.Sprintf("shared by %q, %s", s.Owner, accessLabel(s.Write))
	if s.Write && s.Quota > 0 {
		text += ", " + usageLabel(s.Used, s.Quota) + " used"
	}
	if !s.Expires.IsZero() {
		text += ", until " + formatMinute(s.Expires)
	}
	output.Wrap(w, indent, len(indent), text)
}

// isRevoked reports whether f is a share that its owner has ended for good.
func isRevoked(f api.FolderStatus) bool {
	return f.Share != nil && f.Share.Cause.Is(reason.OwnerRevoked)
}

// listNames joins names, and abbreviates a long list.
func listNames(names []string) string {
	if len(names) <= maxListedNames {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:maxListedNames], ", "), len(names)-maxListedNames)
}

const maxListedNames = 5

// printSuspendedShares names the shares that a command has suspended, or would in a dry run.
func printSuspendedShares(w io.Writer, shares []api.ShareName, dryRun bool) {
	if len(shares) == 0 {
		return
	}
	var names, people []string
	for _, s := range shares {
		names = append(names, fmt.Sprintf("%s (%s)", cmp.Or(s.Title, s.Name), cmp.Or(s.FolderTitle, s.Folder)))
		if person := cmp.Or(s.LocksOutTitle, s.LocksOut); person != "" && !slices.Contains(people, person) {
			people = append(people, person)
		}
	}
	format := "these shares are suspended: %s; resume each that you still want with `lockstep share set FOLDER NAME --resume`"
	if len(names) > maxListedNames {
		format += "; `lockstep share ls` lists them all"
	}
	if dryRun {
		format = "these shares would be suspended until you resume them: %s"
	}
	var sb strings.Builder
	if len(people) > 0 {
		output.Wrap(&sb, "", 2, "this locks out "+strings.Join(people, ", ")+" until you resume their access or give them a new code")
	}
	output.Wrap(&sb, "", 2, fmt.Sprintf(format, listNames(names)))
	fmt.Fprint(w, sb.String())
}

// printGuestsOfRemoved says what the removal of a folder means for its guests.
func printGuestsOfRemoved(w io.Writer, res api.FolderRemoveResult) {
	if len(res.Guests) == 0 {
		return
	}
	format := "it is still shared with %[1]s; to end that, run `%[2]s`"
	switch {
	case res.Everywhere && res.DryRun:
		format = "it would no longer be shared with %[1]s, even if you restored it"
	case res.Everywhere:
		format = "it is no longer shared with %[1]s, even if you restore it; guests keep their files"
	}
	var sb strings.Builder
	output.Wrap(&sb, "", 2, fmt.Sprintf(format, listNames(res.Guests), shell.Commandf("lockstep share rm %s NAME", res.Name)))
	fmt.Fprint(w, sb.String())
}

// guestNames lists the guests of a folder for completion.
func guestNames(ctx context.Context, svc api.Service, folder string) (out []string, err error) {
	shares, err := api.OpShares.Call(ctx, svc, api.SharesRequest{Folder: strings.TrimSuffix(folder, ":")})
	for _, g := range shares.Guests {
		out = append(out, g.Name)
	}
	return out, err
}
