package movein

import (
	"encoding/json"
	"encoding/xml"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/sqlite"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/watcher/ignore/stignore"
)

// program describes another sync program.
type program struct {
	name string
	// ruleFile is the name of its ignore file, which counts only at the top unless hasNestedRules is true.
	ruleFile       string
	hasNestedRules bool
	// translate returns rules for the root that stand for count rules in file, as they are read on the system goos.
	translate func(root fs.FS, file id.Path, goos string) (text []byte, count int, err error)
	// settings lists where its settings may be, relative to the user's home or configuration directory.
	settings []string
	// directories returns the synced directories that such a file names.
	directories func(settings []byte) []string
	// userRuleFile, if set, is the name of a file beside the settings that has rules for all directories.
	userRuleFile string
	// processes has the names of its processes on Linux, in lower case.
	processes []string
}

// programs is in the order of their rules in a translation. Nextcloud has no exceptions, so as the last it overrides nobody.
var programs = []program{
	{
		name: Syncthing, ruleFile: stignore.Name, translate: translateSyncthing,
		settings: []string{
			".local/state/syncthing/config.xml", "syncthing/config.xml", "AppData/Local/Syncthing/config.xml",
		},
		directories: syncthingDirectories, processes: []string{"syncthing"},
	},
	{
		name: Dropbox, ruleFile: "rules.dropboxignore", translate: translateDropbox,
		settings:    []string{".dropbox/info.json", "Dropbox/info.json", "AppData/Local/Dropbox/info.json"},
		directories: dropboxDirectories, processes: []string{"dropbox"},
	},
	{
		name: Nextcloud, ruleFile: ".sync-exclude.lst", hasNestedRules: true, translate: translateNextcloud,
		settings: []string{
			"Nextcloud/nextcloud.cfg", "ownCloud/owncloud.cfg",
			"Library/Preferences/Nextcloud/nextcloud.cfg", "Library/Preferences/ownCloud/owncloud.cfg",
			".var/app/com.nextcloud.desktopclient.nextcloud/config/Nextcloud/nextcloud.cfg",
		},
		directories: nextcloudDirectories, userRuleFile: "sync-exclude.lst", processes: []string{"nextcloud", "owncloud"},
	},
}

// settingsNaming returns the settings files that name root, a directory in it or one around it.
func (p program) settingsNaming(root string) (files []string) {
	home, _ := os.UserHomeDir() // A service may have neither directory.
	config, _ := os.UserConfigDir()
	overlapsRoot := func(dir string) bool {
		if below, ok := strings.CutPrefix(dir, "~"); ok {
			dir = filepath.Join(home, below)
		}
		return overlaps(dir, root)
	}
	for _, base := range []string{home, config} {
		if base == "" {
			continue
		}
		for _, name := range p.settings {
			file := filepath.Join(base, name)
			text, err := os.ReadFile(file)
			if err == nil && slices.ContainsFunc(p.directories(text), overlapsRoot) {
				files = append(files, file)
			}
		}
	}
	return files
}

// overlapsOneDrive reports whether OneDrive syncs root or a part of it. On Windows, OneDrive puts its directories into
// the user's environment. It has no rules to translate, so it is not among programs.
func overlapsOneDrive(root string) bool {
	variables := []string{"OneDrive", "OneDriveConsumer", "OneDriveCommercial"}
	return slices.ContainsFunc(variables, func(name string) bool { return overlaps(os.Getenv(name), root) })
}

// overlaps reports whether another program's directory is root, is in it or is around it.
func overlaps(dir, root string) bool {
	dir, err := filepath.EvalSymlinks(dir)
	if err != nil || !filepath.IsAbs(dir) {
		return false
	}
	return contains(dir, root) || contains(root, dir)
}

// contains reports whether path is dir or is below it.
func contains(dir, path string) bool {
	relative, err := filepath.Rel(dir, path)
	return err == nil && filepath.IsLocal(relative)
}

func syncthingDirectories(settings []byte) (dirs []string) {
	var config struct {
		Folders []struct {
			Path string `xml:"path,attr"`
		} `xml:"folder"`
	}
	if err := xml.Unmarshal(settings, &config); err != nil {
		return nil
	}
	for _, folder := range config.Folders {
		dirs = append(dirs, folder.Path)
	}
	return dirs
}

func dropboxDirectories(settings []byte) (dirs []string) {
	var accounts map[string]struct {
		Path string `json:"path"`
	}
	if err := json.Unmarshal(settings, &accounts); err != nil {
		return nil
	}
	for _, account := range accounts {
		dirs = append(dirs, account.Path)
	}
	return dirs
}

// nextcloudDirectories reads lines such as `0\Folders\1\localPath=/home/sam/Nextcloud/`.
func nextcloudDirectories(settings []byte) (dirs []string) {
	for line := range strings.Lines(string(settings)) {
		if _, value, ok := strings.Cut(line, `\localPath=`); ok {
			dirs = append(dirs, strings.Trim(value, "\"\r\n"))
		}
	}
	return dirs
}

// mayBeRunning reports whether a process has one of the names. It is true where processes cannot be listed.
func mayBeRunning(names []string) bool {
	files, _ := filepath.Glob("/proc/[0-9]*/comm") // The pattern is valid.
	if runtime.GOOS != "linux" || len(files) == 0 {
		return true
	}
	return slices.ContainsFunc(files, func(file string) bool {
		name, _ := os.ReadFile(file) // The process may have ended.
		return slices.Contains(names, strings.ToLower(strings.TrimSpace(string(name))))
	})
}

// hasOpenJournal reports whether Nextcloud's client has locked its database among the names in dir. Unlike its settings
// and its process, the lock is visible from a container and to other users.
func hasOpenJournal(f vfs.FS, dir id.Path, names []string) bool {
	for _, name := range names {
		hasPrefix := strings.HasPrefix(name, ".sync_") || strings.HasPrefix(name, "._sync_") || strings.HasPrefix(name, ".csync_journal")
		if !hasPrefix || !strings.HasSuffix(name, ".db") {
			continue
		}
		if _, inUse := sqlite.Inspect(f, dir.Join(name)); inUse {
			return true
		}
	}
	return false
}
