package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// expectWords runs a command, and checks that its output has each phrase, however it is wrapped.
func (o linkOwner) expectWords(code int, command string, phrases ...string) {
	o.t.Helper()
	result := lockstep(o.t, o.ctx, o.node, code, strings.Fields(command)...)
	output := strings.Join(strings.Fields(result.Stdout+" "+result.Stderr), " ")
	for _, phrase := range phrases {
		if !strings.Contains(output, phrase) {
			o.t.Errorf("%s does not say %q: %s", command, phrase, output)
		}
	}
}

func (o linkOwner) awaitSite(url string, online bool) {
	o.t.Helper()
	must(o.t, harness.Until(o.ctx, "the site "+url, func() error {
		var shares api.Shares
		must(o.t, json.Unmarshal([]byte(lockstep(o.t, o.ctx, o.node, 0, "share", "ls", "--json").Stdout), &shares))
		if site := shares.ServedBy; site == nil || site.URL != url || site.Online != online {
			return fmt.Errorf("got %+v", site)
		}
		return nil
	}))
}

func TestLinksOfAnotherMachine(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 5*time.Minute)
	nodes := startCluster(t, ctx, 2, withoutProxies).Nodes
	laptop := linkOwner{t, ctx, nodes[0]}
	site := nodes[1]
	linkTo := "share link " + folderName + ":"
	laptop.expectWords(0, "machine set a server=true") // b then learns of shares late, and a works without it
	laptop.expectWords(1, linkTo, "lockstep public on")

	const origin = "https://files.example"
	address := freeAddress(t)
	must(t, site.Stop(ctx))
	config := filepath.Join(site.Home, "config.toml")
	settings, err := os.ReadFile(config)
	must(t, err)
	settings = fmt.Appendf(settings, "\nwebdav_listen = %q\nwebdav_url = %q\n", address, origin)
	must(t, os.WriteFile(config, settings, 0o600))
	must(t, site.Start(ctx))
	laptop.awaitSite(origin, true)
	saveAndOpen := func(content string) api.ShareLink {
		t.Helper()
		writeFile(t, laptop.node, "note", []byte(content))
		link := laptop.link("note")
		behindProxy := "http://" + address + strings.TrimPrefix(link.URL, origin)
		if got := (visitor{t}).get(behindProxy+"?download", 200).body; got != content {
			t.Errorf("the link gives %q, want %q", got, content)
		}
		return link
	}
	lacksFolder := func(w api.SiteWarning) bool { return w.Cause.Is(reason.SiteLacksFolder) }

	t.Log("a file that was saved a moment ago")
	for _, content := range []string{"created", "and edited"} {
		if link := saveAndOpen(content); slices.ContainsFunc(link.Warnings, lacksFolder) {
			t.Errorf("got the warnings %+v", link.Warnings)
		}
	}
	laptop.expectWords(0, "share add "+folderName+" phone --webdav", "b serves it", origin+"/dav/")
	laptop.expectWords(0, linkTo+"inbox --upload-only", "anyone with this link can add")

	t.Log("a folder that the site does not have")
	lockstep(t, ctx, site, 0, "folder", "rm", folderName)
	must(t, harness.Until(ctx, "a warning", func() error {
		if link := saveAndOpen("only on the laptop"); !slices.ContainsFunc(link.Warnings, lacksFolder) {
			return fmt.Errorf("got %+v", link.Warnings)
		}
		return nil
	}))

	t.Log("losing the site")
	must(t, site.Stop(ctx))
	laptop.awaitSite(origin, false)
	laptop.expectWords(0, linkTo+"note", `"b" is offline`)
	laptop.expectWords(0, "machine rm b --force", "logins at "+origin+" do not work", "can still pose as that site",
		"revoke and replace")
	laptop.expectWords(0, "share ls", "none of your machines serves", "lockstep public on")

	t.Log("it returns with a new key")
	must(t, site.Start(ctx))
	token := strings.TrimSpace(lockstep(t, ctx, laptop.node, 0, "invite").Stdout)
	lockstep(t, ctx, site, 0, "machine", "join", token, "--yes")
	laptop.awaitSite(origin, true)
}

func TestLoopbackLinksSaySo(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	owner := newLinkOwner(t, testContext(t, 2*time.Minute), nil)
	for _, flag := range []string{"", " --json"} {
		login := fmt.Sprintf("share add %s phone%d --webdav", folderName, len(flag))
		for _, command := range []string{"share link " + folderName + ":", login, "share ls", "status"} {
			owner.expectWords(0, command+flag, "only this machine can open", "lockstep public on")
		}
	}
}
