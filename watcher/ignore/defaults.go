package ignore

import (
	"slices"
	"strings"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// systemFiles matches what operating systems, NAS systems, Office and other sync tools create for their own use.
// Rule files override it.
var systemFiles = builtIn(`
lost+found/
.Trash-[0-9]*/
.fuse_hidden[0-9a-f]*
.nfs[0-9a-f][0-9a-f][0-9a-f][0-9a-f]*
.DS_Store
._*
.DocumentRevisions-V100/
.fseventsd/
.Spotlight-V100/
.TemporaryItems/
.Trashes/
.localized
Icon[` + "\r" + `]
@eaDir
\#recycle
\#snapshot
@Recycle
.@__thumb
$RECYCLE.BIN/
System Volume Information/
Thumbs.db
desktop.ini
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
`)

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

// cacheFiles and cacheDirs are the names under which file managers and NAS systems describe a directory, for example
// with thumbnails. They are useless without that directory. keptDirs are a NAS's recycle bins and snapshots.
var (
	cacheFiles = []string{".DS_Store", "Thumbs.db", ".localized", "Icon\r"}
	cacheDirs  = []string{"@eaDir", ".@__thumb"}
	keptDirs   = []string{"#recycle", "@Recycle", "#snapshot"}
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
	return inCache || slices.Contains(cacheFiles, p.Base())
}
