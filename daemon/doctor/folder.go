package doctor

import (
	"fmt"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/control"
)

func checkDisk(f Facts) []control.Finding {
	var out []control.Finding
	for _, x := range f.Folders {
		if x.Err != nil {
			out = append(out, about(x.Name, withFix(problem("the directory is not accessible: %v", x.Err), "mount the disk, or put the directory back at %s", x.Root)))
			continue
		}
		if low, bad := lowSpace(x.Disk, uint64(max(x.PendingBytes, 0)), x.Root); bad {
			out = append(out, about(x.Name, low))
			continue
		}
		if !x.Disk.Known {
			out = append(out, about(x.Name, skipped("this system does not report free space")))
			continue
		}
		out = append(out, about(x.Name, ok("%s free at %s", size(x.Disk.Free), x.Root)))
	}
	return orDefault(out, ok("no folders"))
}

func checkFilesystem(f Facts) []control.Finding {
	var out []control.Finding
	for _, x := range f.Folders {
		switch {
		case x.Err != nil || x.FS == nil && x.FSErr == nil:
			out = append(out, about(x.Name, skipped("the directory cannot be tested")))
		case x.FSErr != nil:
			out = append(out, about(x.Name, withFix(problem("cannot create files in %s: %v", x.Root, x.FSErr),
				"check that the daemon's user owns the directory, and that the disk is writable and has free space")))
		default:
			out = append(out, features(f.OS, x)...)
		}
	}
	return orDefault(out, ok("no folders"))
}

// features reports the limitations of a folder's filesystem and their effects.
func features(os string, x Folder) (out []control.Finding) {
	add := func(f control.Finding) { out = append(out, about(x.Name, f)) }
	kind := x.Disk.Type
	if kind == "" {
		kind = "the filesystem"
	}
	if x.Disk.Network {
		add(withFix(note("%s is on a network filesystem (%s), so changes made by other machines are found only by periodic scans", x.Root, kind),
			"run Lockstep on the file server, or set a short scan_interval in config.toml"))
	}
	if !x.FS.Exchange && !x.FS.NoReplace {
		add(note("%s cannot swap files atomically, so a file is briefly moved aside while it is updated; an interrupted update is completed on restart", kind))
	}
	if os == "linux" && !x.FS.Lease {
		add(withFix(note("%s does not grant file leases to this user, so a file may be committed while a program still has it open", kind),
			"run the daemon as the owner of the files"))
	}
	switch {
	case x.FS.IgnoresCase && x.FS.NormalizesUnicode:
		add(note("%s ignores case and the encoding of accents in names; if two names collide, the second is blocked on this node", kind))
	case x.FS.IgnoresCase:
		add(note("%s ignores case in names; if two names collide, the second is blocked on this node", kind))
	case x.FS.NormalizesUnicode:
		add(note("%s ignores the encoding of accents in names; if two names collide, the second is blocked on this node", kind))
	}
	var supported []string
	for _, c := range []struct {
		has  bool
		name string
	}{{x.FS.Exchange, "atomic exchange"}, {x.FS.Reflink, "reflinks"}, {x.FS.Lease, "leases"}} {
		if c.has {
			supported = append(supported, c.name)
		}
	}
	if len(out) == 0 {
		if len(supported) == 0 {
			supported = []string{"all required operations"}
		}
		add(ok("%s supports %s", kind, join(supported)))
	}
	return out
}

// shownClashes is the maximum number of clashes listed in a finding.
const shownClashes = 5

func checkNames(f Facts) []control.Finding {
	var out []control.Finding
	for _, x := range f.Folders {
		if len(x.Clashes) == 0 {
			continue
		}
		blocked := x.FS != nil && (x.FS.IgnoresCase || x.FS.NormalizesUnicode)
		var list []string
		for i, c := range x.Clashes {
			if i < shownClashes {
				list = append(list, quoted(c))
			}
		}
		more := ""
		if n := len(x.Clashes) - shownClashes; n > 0 || x.MoreClashes {
			more = fmt.Sprintf("; %d more", n)
			if x.MoreClashes {
				more = "; and many more"
			}
		}
		what := fmt.Sprintf("these names differ only in case or in the encoding of accents, so they collide on macOS or Windows: %s%s", strings.Join(list, "; "), more)
		finding := note("%s", what)
		if blocked {
			finding = problem("%s; this disk can store only one name from each group", what)
		}
		out = append(out, about(x.Name, withFix(finding, "rename the files so that their names are distinct")))
	}
	return orDefault(out, ok("no names differ only in case or in the encoding of accents"))
}

// quoted lists the names in c. It escapes characters that might look identical.
func quoted(c Clash) string {
	form := "%q"
	if c.Unicode {
		form = "%+q"
	}
	q := make([]string, len(c.Paths))
	for i, p := range c.Paths {
		q[i] = fmt.Sprintf(form, p)
	}
	return strings.Join(q, " and ")
}
