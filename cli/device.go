package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/shell"
	"github.com/lockstep-sync/lockstep/internal/spelling"
)

func newDeviceCommand(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "device",
		Short: "Open your files on a phone or in another browser",
		Long: `A device is a browser or an app that can open a person's folders, with all their
history. It cannot change settings. See "lockstep person". For someone outside
your household, use "lockstep share".`,
		Example: `  lockstep device add tablet --person sam`,
	}
	cmd.AddCommand(newDeviceAddCommand(a), newDeviceLsCommand(a), newDeviceRmCommand(a))
	return requireSubcommand(cmd)
}

func newDeviceAddCommand(a *app) *cobra.Command {
	var r api.DeviceAddRequest
	var read, write []string
	cmd := &cobra.Command{
		Use:   "add NAME",
		Short: "Pair a phone or another browser, or connect an app",
		Long: `Show a QR code to scan with the device. The code works once, for ten minutes.
Running this again before it is used replaces the code.

With --person, the device has that person's folders, whatever they are at the
time. With --app too, print a password for a WebDAV app instead of a code. The
app shows the person's own folder, with their other folders inside.

Without --person, the device has only the folders that you name or are asked
for. To give it other folders, remove it first.

A device sees all history of its folders, including deleted files, and can make
links to them. One of your machines must serve them; see "lockstep public on".`,
		Example: `  lockstep device add tablet --person sam
  lockstep device add "Work PC" --person sam --app
  lockstep device add frame --read photos`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			r.Name = args[0]
			r.Folders = deviceFolders(read, write)
			return runDeviceAdd(cmd.Context(), a, r)
		},
	}
	cmd.Flags().StringVar(&r.Person, "person", "", "give it the folders of `PERSON`")
	cmd.Flags().BoolVar(&r.App, "app", false, "print a password for a WebDAV app; needs --person")
	cmd.Flags().StringSliceVar(&read, "read", nil, "let it read `FOLDERS`, separated by commas")
	cmd.Flags().StringSliceVar(&write, "write", nil, "let it read and change `FOLDERS`")
	return cmd
}

// deviceFolders combines --read and --write. A folder that is in both can be changed.
func deviceFolders(read, write []string) []api.DeviceFolder {
	var out []api.DeviceFolder
	seen := make(map[string]bool)
	for i, name := range slices.Concat(write, read) {
		if !seen[name] {
			out = append(out, api.DeviceFolder{Name: name, Write: i < len(write)})
		}
		seen[name] = true
	}
	return out
}

func runDeviceAdd(ctx context.Context, a *app, r api.DeviceAddRequest) error {
	lacksFolders := len(r.Folders) == 0 && r.Person == ""
	switch {
	case r.App && r.Person == "":
		return badUsage("device add: an app gets the folders of a person; name one with --person")
	case r.Person != "" && len(r.Folders) > 0:
		return badUsage("device add: a person's device has that person's folders; change those with `lockstep person set`")
	case lacksFolders && !a.prompt.ShouldAsk():
		return badUsage("device add: there is no terminal to ask for its folders; name them with --read or --write, or give --person")
	}
	svc, err := a.daemon.service()
	if err != nil {
		return err
	}
	if lacksFolders {
		// Spare the user the questions if pairing cannot work.
		if _, err := api.OpDeviceAdd.Call(ctx, svc, api.DeviceAddRequest{Name: r.Name, DryRun: true}); err != nil {
			return err
		}
		if r.Folders, err = askDeviceFolders(ctx, a, svc); err != nil {
			return err
		}
	}
	pairing, err := api.OpDeviceAdd.Call(ctx, svc, r)
	if err != nil {
		return err
	}
	if a.out.JSON {
		return output.PrintJSON(a.out.Stdout, pairing)
	}
	return printPairing(a, pairing, titlesOf(ctx, svc))
}

// printPairing writes a new device's secret to standard output, and how to use it to standard error.
func printPairing(a *app, p api.Pairing, titles folderTitles) error {
	if p.App {
		fmt.Fprint(a.out.Stderr, drawQR(p.AppLink, a.out.UsesColour(a.out.Stderr)), explainApp(p, titles))
		_, err := fmt.Fprintf(a.out.Stdout, "url       %s\nuser      %s\npassword  %s\n", p.URL, p.User, p.Password)
		return err
	}
	fmt.Fprint(a.out.Stderr, drawQR(p.URL, a.out.UsesColour(a.out.Stderr)), explainPairing(p, titles))
	_, err := fmt.Fprintf(a.out.Stdout, "url   %s\ncode  %s\n", p.URL, p.Code)
	return err
}

func explainApp(p api.Pairing, titles folderTitles) string {
	var sb strings.Builder
	say := func(format string, args ...any) { output.Wrap(&sb, "", 2, fmt.Sprintf(format, args...)) }
	say("scan this with Nextcloud's app for Android, or enter these in a WebDAV app; the password is shown only now, and opens %s",
		deviceFoldersLabel(p.Device, titles))
	say("to revoke it, run `%s`", commandToRevoke(p.Device))
	return sb.String() + explainCertificate(p) + explainServing("your files", p.Serving)
}

// explainCertificate prepares the user for the warning about a site that has signed its own certificate.
func explainCertificate(p api.Pairing) string {
	if p.Fingerprint == "" {
		return ""
	}
	var sb strings.Builder
	if !p.App {
		output.Wrap(&sb, "", 2, "without a public name, the page cannot be installed as an app, and does not open away from home")
	}
	output.Wrap(&sb, "", 2, "the device will warn that the connection is not private; "+
		"continue only if the certificate's details show this SHA-256 fingerprint:")
	// Two lines fit a terminal, and browsers break it into lines too.
	half := len(p.Fingerprint)/2 + 1
	fmt.Fprintf(&sb, "  %s\n  %s\n", p.Fingerprint[:half], p.Fingerprint[half:])
	return sb.String()
}

// deviceLabel returns a device's name as people would say it, such as "sam's phone".
func deviceLabel(d api.Device) string {
	if d.Person == "" {
		return shareLabel(d.Name, d.Label)
	}
	if title := deviceTitle(d); title != d.Name {
		return title
	}
	return d.Person + "'s " + output.Printable(cmp.Or(d.Label, d.Name))
}

// deviceTitle returns a device's name, or its title if the name does not show whose it is.
func deviceTitle(d api.Device) string {
	return cmp.Or(spelling.ShareTitle(d.Name, d.Label, d.Person, d.PersonTitle), d.Name)
}

// commandToRevoke returns the command that revokes d. It names the person as deviceTitle does.
func commandToRevoke(d api.Device, flags ...string) shell.Command {
	if deviceTitle(d) == d.Name {
		return shell.Commandf("lockstep device rm %s", d.Name).With(flags...)
	}
	name := strings.TrimPrefix(d.Name, d.Person+".")
	return shell.Commandf("lockstep device rm %s --person %s", name, d.PersonTitle).With(flags...)
}

func askDeviceFolders(ctx context.Context, a *app, svc api.Service) ([]api.DeviceFolder, error) {
	folders, err := api.OpFolders.Call(ctx, svc, api.FoldersRequest{})
	if err != nil {
		return nil, err
	}
	folders = slices.DeleteFunc(folders, func(f api.Folder) bool { return f.Share != nil || f.ID == "" })
	if len(folders) == 0 {
		return nil, errors.New("device add: you have no folders of your own yet; add one with `lockstep up PATH`")
	}
	fmt.Fprintln(a.prompt.Stderr, "What may it do in each folder? Reading includes old versions and deleted files.")
	var chosen []api.DeviceFolder
	for len(folders) > 0 {
		name := folders[0].Name
		answer, err := a.prompt.Ask(ctx, cmp.Or(folders[0].Title, name)+": write, read or nothing? [w/r/N]")
		if err != nil {
			return nil, err
		}
		switch answer {
		case "w", "write":
			chosen = append(chosen, api.DeviceFolder{Name: name, Write: true})
		case "r", "read":
			chosen = append(chosen, api.DeviceFolder{Name: name})
		case "", "n", "no", "nothing":
		default:
			continue // Ask again.
		}
		folders = folders[1:]
	}
	return chosen, nil
}

func explainPairing(p api.Pairing, titles folderTitles) string {
	var sb strings.Builder
	say := func(format string, args ...any) { output.Wrap(&sb, "", 2, fmt.Sprintf(format, args...)) }
	say(`scan this with %s, or open %s there and type the code`,
		deviceLabel(p.Device), p.ServedBy.URL)
	say("it works once, until %s; whoever uses it gets %s, with all history",
		formatMinute(p.PairBy), deviceFoldersLabel(p.Device, titles))
	say("to revoke it, run `%s`", commandToRevoke(p.Device))
	return sb.String() + explainCertificate(p) + explainServing("your files", p.Serving)
}

func deviceFoldersLabel(d api.Device, titles folderTitles) string {
	var parts []string
	for _, f := range d.Folders {
		parts = append(parts, fmt.Sprintf("%s (%s)", titles.of(f.Name), accessLabel(f.Write)))
	}
	return strings.Join(parts, ", ")
}

func newDeviceLsCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "ls",
		Short: "List your devices",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			svc, err := a.daemon.service()
			if err != nil {
				return err
			}
			list, err := api.OpDevices.Call(cmd.Context(), svc, api.DevicesRequest{})
			if err != nil {
				return err
			}
			if a.out.JSON {
				return output.PrintJSON(a.out.Stdout, list)
			}
			ctx := cmd.Context()
			if err := printDevices(a.out.Stdout, list.Devices, titlesOf(ctx, svc), machineTitlesOf(ctx, svc)); err != nil {
				return err
			}
			_, err = io.WriteString(a.out.Stdout, explainEarlierDevices(list))
			return err
		},
	}
}

// explainEarlierDevices describes list.Removed.
func explainEarlierDevices(list api.Devices) string {
	var sb strings.Builder
	for _, d := range list.Removed {
		if d.Lost { // Advise no second report, which would suspend the device that made the first.
			output.Wrap(&sb, "", 2, fmt.Sprintf("%s was reported as lost, and a device or link that was added with it still works; "+
				"that is expected if %s made the report from that device, or you have resumed it", deviceTitle(d), cmp.Or(d.PersonTitle, d.Person)))
			continue
		}
		text := fmt.Sprintf("%s was removed, and what was added with it still works; if it was lost or stolen, run `%s`",
			deviceTitle(d), commandToRevoke(d, "--lost"))
		if slices.ContainsFunc(list.Devices, func(other api.Device) bool { return other.Name == d.Name }) {
			text += ", which also revokes the device that has its name now"
		}
		output.Wrap(&sb, "", 2, text)
	}
	return sb.String()
}

// printOtherSuspects follows the report of a loss. What was reported may have been a thief's decoy, named like the
// stolen device, which he has removed.
func printOtherSuspects(ctx context.Context, w io.Writer, svc api.Service, lost api.RemovedDevice) {
	list, _ := api.OpDevices.Call(ctx, svc, api.DevicesRequest{}) // The report has worked even if this fails.
	list.Removed = slices.DeleteFunc(list.Removed, func(d api.Device) bool {
		return d.Person != lost.Person || d.Name == lost.Name
	})
	fmt.Fprint(w, explainEarlierDevices(list))
}

func printDevices(w io.Writer, devices []api.Device, titles folderTitles, machines spelling.Titles) error {
	if len(devices) == 0 {
		_, err := fmt.Fprintln(w, "you have no devices; pair one with `lockstep device add NAME --person PERSON`")
		return err
	}
	var advice strings.Builder
	t := output.NewTable("NAME", "STATE", "LINKS", "ADDED", "LAST CONTACT", "FOLDERS")
	for _, d := range devices {
		name := deviceTitle(d)
		if d.Person == "" {
			name = shareLabel(d.Name, d.Label)
		}
		adder := cmp.Or(spelling.ShareTitle(d.AddedBy, "", d.Person, d.PersonTitle), d.AddedBy)
		if d.AddedBy == "" {
			adder = machines.Of(d.CreatedBy)
		}
		added := formatMinute(d.Created) + " by " + adder
		t.Add(name, string(d.State), fmt.Sprint(d.Links), added, formatMinute(d.LastContact), deviceFoldersLabel(d, titles))
		if d.State == api.GuestSuspended {
			resume := shell.Commandf("lockstep share set %s %s --resume", d.Folders[0].Name, d.Name)
			output.Wrap(&advice, "", 2, fmt.Sprintf("%s is suspended; it was added %s; if that was no thief, `%s` resumes all of it",
				deviceTitle(d), added, resume))
		}
	}
	if err := t.Print(w); err != nil {
		return err
	}
	_, err := io.WriteString(w, advice.String())
	return err
}

func newDeviceRmCommand(a *app) *cobra.Command {
	var r api.DeviceRemoveRequest
	cmd := &cobra.Command{
		Use:   "rm NAME",
		Short: "Revoke a device",
		Long: `Sign the device NAME out for good. Its changes stay in your history. A warning
names each machine of yours that has not heard of this, and would still let the
device read.

A person's links and other devices keep working. If the device was lost or
stolen, give --lost: the devices and links that were added with it then stop
working until you resume them.

The links of a device without a person end with it.`,
		Example: `  lockstep device rm sam.phone --lost`,
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			svc, err := a.daemon.service()
			if err != nil {
				return err
			}
			r.Name = args[0]
			d, err := api.OpDeviceRemove.Call(cmd.Context(), svc, r)
			if err != nil {
				return err
			}
			if a.out.JSON {
				return output.PrintJSON(a.out.Stdout, d)
			}
			_, err = io.WriteString(a.out.Stdout, explainRemovedDevice(d, r.Lost))
			printSuspendedShares(a.out.Stdout, d.Suspended, false)
			if len(d.Suspended) > 0 {
				fmt.Fprintln(a.out.Stdout, "a thief can choose a familiar name, so resume only what was added before the loss;")
				fmt.Fprintln(a.out.Stdout, "  `lockstep device ls` has the dates")
			}
			if r.Lost {
				printOtherSuspects(cmd.Context(), a.out.Stdout, svc, d)
			}
			fmt.Fprint(a.out.Stderr, explainWarnings(d.Warnings))
			return err
		},
	}
	cmd.Flags().StringVar(&r.Person, "person", "", "revoke the device of `PERSON` that has this name")
	cmd.Flags().BoolVar(&r.Lost, "lost", false, "also suspend the devices and links that were added with it")
	return cmd
}

func explainRemovedDevice(d api.RemovedDevice, lost bool) string {
	var sb strings.Builder
	text := "revoked the device " + deviceTitle(d.Device)
	switch {
	case d.Person == "" && d.Links > 0:
		text += " and its " + output.Plural(uint64(d.Links), "link", "links")
	case d.Person != "" && !lost:
		text += fmt.Sprintf("; what was added with it keeps working, so if it was lost or stolen, also run `%s`",
			commandToRevoke(d.Device, "--lost"))
	}
	output.Wrap(&sb, "", 2, text)
	return sb.String()
}

// deviceNames lists the devices for completion.
func deviceNames(ctx context.Context, svc api.Service) (out []string, err error) {
	list, err := api.OpDevices.Call(ctx, svc, api.DevicesRequest{})
	for _, d := range list.Devices {
		out = append(out, d.Name)
	}
	return out, err
}
