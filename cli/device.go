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
)

func newDeviceCommand(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "device",
		Short: "Open your files on a phone or in another browser",
		Long: `A device is a browser of your own that can open the folders that you choose,
with all their history. It cannot change settings. For someone else, use
"lockstep share".`,
		Example: `  lockstep device add "Sam's phone"`,
	}
	cmd.AddCommand(newDeviceAddCommand(a), newDeviceLsCommand(a), newDeviceRmCommand(a))
	return requireSubcommand(cmd)
}

func newDeviceAddCommand(a *app) *cobra.Command {
	var read, write []string
	cmd := &cobra.Command{
		Use:   "add NAME",
		Short: "Pair a phone or another browser",
		Long: `Ask which folders the device may read and change, and show a QR code to scan with
it. The code works once, for ten minutes. Running this again before it is used
replaces the code. To give a paired device other folders, remove it first.

The device sees all history of its folders, including deleted files, and can
make links to them. Its changes appear in history under NAME.

One of your machines needs a certificate that browsers trust, which it gets from
"lockstep public on HOST". The one from "public on --lan" is not enough.`,
		Example: `  lockstep device add "Sam's phone"
  lockstep device add tablet --read docs --write photos,notes`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			r := api.DeviceAddRequest{Name: args[0], Folders: deviceFolders(read, write)}
			return runDeviceAdd(cmd.Context(), a, r)
		},
	}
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
	if len(r.Folders) == 0 && !a.prompt.ShouldAsk() {
		return badUsage("device add: there is no terminal to ask for its folders; name them with --read or --write")
	}
	svc, err := a.daemon.service()
	if err != nil {
		return err
	}
	if len(r.Folders) == 0 {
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
	titles := titlesOf(ctx, svc)
	fmt.Fprint(a.out.Stderr, drawQR(pairing.URL, a.out.UsesColour(a.out.Stderr)), explainPairing(pairing, titles))
	_, err = fmt.Fprintf(a.out.Stdout, "url   %s\ncode  %s\n", pairing.URL, pairing.Code)
	return err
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
	say(`scan this with %s, or open %s there, tap "I have a pairing code" and type it`,
		shareLabel(p.Name, p.Label), p.ServedBy.URL)
	say("it works once, until %s; whoever uses it gets %s, with all history",
		formatMinute(p.PairBy), deviceFoldersLabel(p.Device, titles))
	say("to revoke it, run `%s`", shell.Commandf("lockstep device rm %s", p.Name))
	return sb.String() + explainServing("your files", p.Serving)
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
			return printDevices(a.out.Stdout, list.Devices, titlesOf(cmd.Context(), svc))
		},
	}
}

func printDevices(w io.Writer, devices []api.Device, titles folderTitles) error {
	if len(devices) == 0 {
		_, err := fmt.Fprintln(w, "you have no devices; pair a phone with `lockstep device add NAME`")
		return err
	}
	var advice strings.Builder
	t := output.NewTable("NAME", "STATE", "LINKS", "LAST CONTACT", "FOLDERS")
	for _, d := range devices {
		name := shareLabel(d.Name, d.Label)
		t.Add(name, string(d.State), fmt.Sprint(d.Links), formatMinute(d.LastContact), deviceFoldersLabel(d, titles))
		if d.State == api.GuestSuspended {
			resume := shell.Commandf("lockstep share set %s %s --resume", d.Folders[0].Name, d.Name)
			output.Wrap(&advice, "", 2, fmt.Sprintf("%s is suspended; if it is yours, `%s` resumes all of it", d.Name, resume))
		}
	}
	if err := t.Print(w); err != nil {
		return err
	}
	_, err := io.WriteString(w, advice.String())
	return err
}

func newDeviceRmCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "rm NAME",
		Short: "Revoke a device and its links",
		Long: `Sign the device NAME out for good, and end the links that it has made. Its
changes stay in your history. A warning names each machine of yours that has not
heard of this, and would still let the device read.

To take away only one folder, use "lockstep share rm FOLDER NAME".`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			svc, err := a.daemon.service()
			if err != nil {
				return err
			}
			d, err := api.OpDeviceRemove.Call(cmd.Context(), svc, api.DeviceRemoveRequest{Name: args[0]})
			if err != nil {
				return err
			}
			if a.out.JSON {
				return output.PrintJSON(a.out.Stdout, d)
			}
			text := "revoked the device " + d.Name
			if d.Links > 0 {
				text += " and its " + output.Plural(uint64(d.Links), "link", "links")
			}
			_, err = fmt.Fprintln(a.out.Stdout, text)
			fmt.Fprint(a.out.Stderr, explainWarnings(d.Warnings))
			return err
		},
	}
}

// deviceNames lists the devices for completion.
func deviceNames(ctx context.Context, svc api.Service) (out []string, err error) {
	list, err := api.OpDevices.Call(ctx, svc, api.DevicesRequest{})
	for _, d := range list.Devices {
		out = append(out, d.Name)
	}
	return out, err
}
