package ignore

import (
	"slices"
	"strings"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// systemFiles matches what operating systems, NAS systems, Office and other sync tools create for their own use.
// Rule files override it.
var systemFiles = withDesktopLitter(builtIn(`
lost+found/
.Trash-[0-9]*/
.fuse_hidden[0-9a-f]*
.nfs[0-9a-f][0-9a-f][0-9a-f][0-9a-f]*
._*
@eaDir
\#recycle
\#snapshot
@Recycle
.@__thumb
~$*
.stfolder
.stfolder.removed-*/
.stignore
.stversions/
.syncthing.*.tmp
~syncthing~*.tmp
.dropbox
.dropbox.attr
.dropbox.cache/
rules.dropboxignore
.sync_*.db*
._sync_*.db*
.csync_journal.db*
.nextcloudsync.log*
.nextcloudpermissions.log*
.owncloudsync.log*
.*.~[0-9a-f]*[0-9a-f]
.unison.*.unison.tmp
`))

// These are the names that Windows and macOS create. Both systems ignore letter case, and their programs spell the
// names in several ways, so they match in any case. The web UI's uploads repeat desktopFiles in lib/chosen.js.
var (
	// cacheFiles describe a directory, for example with thumbnails, and are useless without it.
	cacheFiles   = []string{".DS_Store", "Thumbs.db", ".localized", "Icon\r"}
	desktopFiles = append([]string{"desktop.ini"}, cacheFiles...)
	desktopDirs  = []string{
		".DocumentRevisions-V100/", ".fseventsd/", ".Spotlight-V100/", ".TemporaryItems/", ".Trashes/",
		"$RECYCLE.BIN/", "System Volume Information/",
	}
)

// withDesktopLitter adds rules for desktopFiles and desktopDirs.
func withDesktopLitter(rules *Rules) *Rules {
	for _, name := range slices.Concat(desktopFiles, desktopDirs) {
		r, _ := parseRule(name)
		r.builtIn = true
		r.anyCase = true
		rules.add(r)
	}
	return rules
}

func containsInAnyCase(names []string, name string) bool {
	return slices.ContainsFunc(names, func(other string) bool { return strings.EqualFold(other, name) })
}

// IsDesktopMetadata reports whether macOS, Windows or Office writes a file at p of its own accord.
func IsDesktopMetadata(p id.Path) bool {
	name := p.Base()
	return containsInAnyCase(desktopFiles, name) || strings.HasPrefix(name, "._") || strings.HasPrefix(name, "~$")
}

// gitFiles matches Git's locks and temporary files, which would stop Git on other nodes. It overrides
// rule files. A directory named NAME.git need not be a repository, so those patterns are narrow.
var gitFiles = builtIn(`
**/.git/**/*.lock
**/*.git/**/refs/**/*.lock
**/*.git/**/objects/**/*.lock
**/*.git/**/*HEAD.lock
**/*.git/**/index.lock
**/*.git/config.lock
**/*.git/shallow.lock
**/*.git/gc.*.lock
**/*.git/**/gc.pid
**/*.git/**/packed-refs.lock
**/*.git/**/packed-refs.new
**/*.git/**/index.stash.*
**/*.git/**/fsmonitor--daemon*
**/*.git/**/objects/**/tmp_*
**/*.git/**/objects/pack/.tmp-*
`)

func builtIn(text string) *Rules {
	out := Parse([]byte(text))
	for i := range out.rules {
		out.rules[i].Line = 0
		out.rules[i].builtIn = true
	}
	return out
}

func matchGit(p id.Path, base int, dir bool) *Rule {
	if !strings.Contains(string(p), ".git/") {
		return nil
	}
	// Objects are most of a repository, and their names have none of these characters.
	if !strings.ContainsAny(string(p[base:]), "._-") {
		return nil
	}
	return gitFiles.last(string(p), base, dir)
}

// HasGitLock reports whether p with the suffix ".lock" would be ignored as a lock file of Git.
func HasGitLock(p id.Path) bool {
	return strings.Contains(string(p), ".git/") && matchGit(p+".lock", len(p)-len(p.Base()), false) != nil
}

// cacheDirs are to NAS systems what cacheFiles are to file managers. keptDirs are a NAS's recycle bins and snapshots.
var (
	cacheDirs = []string{"@eaDir", ".@__thumb"}
	keptDirs  = []string{"#recycle", "@Recycle", "#snapshot"}
)

// IsCache reports whether p is a cache or is inside one. Nothing in a recycle bin or a snapshot counts, because those
// hold the user's files.
func IsCache(p id.Path) bool {
	inCache := false
	for name := range strings.SplitSeq(string(p), "/") {
		if slices.Contains(keptDirs, name) {
			return false
		}
		inCache = inCache || slices.Contains(cacheDirs, name)
	}
	return inCache || containsInAnyCase(cacheFiles, p.Base())
}
