package deptest

import (
	"slices"
	"strings"
	"testing"
)

// groups lists the directories of daemon from top to bottom. A group imports only itself and the
// groups below it. If an import does not fit, move a package or reorder the groups.
var groups = []string{
	"node",    // the process and its wiring
	"web",     // everything that a browser or a WebDAV client talks to
	"share",   // sharing one folder with a guest
	"drive",   // the virtual filesystem behind mounts, WebDAV and links
	"status",  // observing and diagnosing
	"storage", // where history is kept
	"history", // reading and rewinding history
	"manager", // adding, configuring and running the folders
	"cluster", // membership
	"folder",  // syncing one directory
	"home",    // settings and paths
	"network", // connections
	"client",  // work that the CLI and the web interface both do through the API
	"api",     // requests, results, reason codes, and both ends of the control socket
}

// maxGroups keeps the top of the daemon small enough to take in at a glance.
const maxGroups = 14

// groupOf returns the group of a package or file, and false if it is not in daemon.
func groupOf(path string) (string, bool) {
	rest, ok := strings.CutPrefix(path, "daemon/")
	group, _, _ := strings.Cut(rest, "/")
	return group, ok
}

func TestGroupsAreListed(t *testing.T) {
	t.Parallel()
	if len(groups) > maxGroups {
		t.Errorf("daemon has %d groups, want at most %d", len(groups), maxGroups)
	}
	found := make(map[string]bool)
	for _, file := range files(t) {
		if group, ok := groupOf(file); ok {
			found[group] = true
		}
	}
	for group := range found {
		if !slices.Contains(groups, group) {
			t.Errorf("daemon/%s has no place in the import order: move it into a group, or list it", group)
		}
	}
	for _, group := range groups {
		if !found[group] {
			t.Errorf("daemon/%s is listed, but does not exist", group)
		}
	}
}

// Test files are exempt, because they may start a whole node to test one component.
func TestGroupsImportDownwards(t *testing.T) {
	t.Parallel()
	for _, s := range sources(t) {
		from, ok := groupOf(s.pkg)
		if !ok || s.test {
			continue
		}
		for _, imp := range s.imports {
			to, ok := groupOf(imp)
			if ok && slices.Index(groups, to) < slices.Index(groups, from) {
				t.Errorf("%s imports %s, but %s is above %s", s.path, imp, to, from)
			}
		}
	}
}
