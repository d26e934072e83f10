package cli

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/shell"
	"github.com/lockstep-sync/lockstep/internal/spelling"
)

// checkLoginFlags refuses flags of `share add` that do not go together.
func checkLoginFlags(r api.ShareAddRequest) error {
	if r.UploadOnly && !r.WebDAV {
		return badUsage("share add: --upload-only needs --webdav")
	}
	if r.UploadOnly && r.Write {
		return badUsage("share add: --write and --upload-only cannot be used together")
	}
	if r.AllowHooks && !r.Write {
		return badUsage("share add: --allow-hooks needs --write")
	}
	return nil
}

// printLogin shows a new WebDAV login. Only what a client needs goes to stdout.
func printLogin(out *output.Printer, login api.ShareInvitation, titles folderTitles) error {
	var sb strings.Builder
	say := func(format string, args ...any) { output.Wrap(&sb, "", 2, fmt.Sprintf(format, args...)) }
	say("created the WebDAV login %s for %s: %s",
		shareLabel(login.Name, login.Label), sharedPlace(login.Guest, titles), shareTerms(login.Guest))
	say("the password is not shown again; to revoke it, run `%s`",
		shell.Commandf("lockstep share rm %s %s", login.Folder, login.Name))
	fmt.Fprint(out.Stderr, sb.String(), explainServing("it", login.Serving))
	_, err := fmt.Fprintf(out.Stdout, "url       %s\nuser      %s\npassword  %s\nbrowser   %s\n",
		login.URL, login.User, login.Password, login.BrowserURL)
	return err
}

// shareLabel shows a plain name, and how it was written. A label alone could pose as another name.
func shareLabel(name, label string) string {
	if label == "" || strings.ToLower(label) == name {
		return name
	}
	return fmt.Sprintf("%s (%s)", name, output.Printable(label))
}

// guestName is the shareLabel of g. A person has only the name that they have everywhere else.
func guestName(g api.Guest) string {
	if g.Kind == api.ShareKindPerson {
		return spelling.Shown(g.Name, g.Label)
	}
	return cmp.Or(guestTitle(g), shareLabel(g.Name, g.Label))
}

// guestTitle returns what to call a person's share, or "" if its name will do.
func guestTitle(g api.Guest) string {
	return spelling.ShareTitle(g.Name, g.Label, g.Person, g.PersonTitle)
}

// sharedPlace names the folder of a share, or the directory of a login.
func sharedPlace(g api.Guest, titles folderTitles) string {
	if g.Path == "" && !g.Gone {
		return titles.of(g.Folder)
	}
	return linkTarget(g, titles)
}

func usesSite(g api.Guest) bool {
	return g.Kind == api.ShareKindLogin || g.Kind == api.ShareKindLink || g.Kind == api.ShareKindDevice
}

// rightsLabel says what a guest, login or link may do.
func rightsLabel(g api.Guest) string {
	if g.UploadOnly {
		return "upload-only"
	}
	if g.Kind == api.ShareKindDevice && g.Person != "" {
		return "as " + cmp.Or(g.PersonTitle, g.Person)
	}
	return accessLabel(g.Write) + hooksLabel(g.AllowHooks)
}

// kindLabel says how a share is used, and what a link leads to.
func kindLabel(g api.Guest, titles folderTitles) string {
	switch {
	case g.Kind == api.ShareKindDevice:
		return "device"
	case g.Kind == api.ShareKindPerson:
		return "person"
	case g.Kind == api.ShareKindLogin && sharedPlace(g, titles) != titles.of(g.Folder):
		return "WebDAV login for " + sharedPlace(g, titles)
	case g.Kind == api.ShareKindLogin:
		return "WebDAV login"
	case g.Kind != api.ShareKindLink:
		return "guest"
	case g.Gone:
		return "link to a deleted path"
	}
	label := "link to " + titles.of(g.Folder) + ":" + output.Printable(string(g.Path))
	if g.Revision != 0 {
		label += fmt.Sprintf("@%d", g.Revision)
	}
	if g.Device != "" {
		label += ", made by " + cmp.Or(spelling.ShareTitle(g.Device, "", g.Person, g.PersonTitle), g.Device)
	}
	return label
}
