package doctor

import (
	"bufio"
	"bytes"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// hasUnixModes is true if permission bits control access to a directory.
const hasUnixModes = true

// SystemLimits returns the limits of this process. Those that cannot be read are nil.
func SystemLimits() Limits {
	return Limits{Inotify: inotify("/proc", os.Getuid(), os.Getpid()), Files: openFiles()}
}

func openFiles() *Files {
	var l unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_NOFILE, &l) != nil {
		return nil
	}
	open, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		return nil
	}
	return &Files{Soft: l.Cur, Hard: l.Max, Open: len(open)}
}

// inotify reads the inotify limits and the usage by the user's other processes from the procfs
// mounted at proc.
func inotify(proc string, uid, self int) *Inotify {
	watches, err := readInt(filepath.Join(proc, "sys/fs/inotify/max_user_watches"))
	if err != nil {
		return nil
	}
	instances, err := readInt(filepath.Join(proc, "sys/fs/inotify/max_user_instances"))
	if err != nil {
		return nil
	}
	l := &Inotify{MaxWatches: watches, MaxInstances: instances}
	all, err := os.ReadDir(proc)
	if err != nil {
		return l
	}
	for _, p := range all {
		pid, err := strconv.Atoi(p.Name())
		if err != nil || pid == self {
			continue
		}
		dir := filepath.Join(proc, p.Name())
		st, err := os.Stat(dir)
		if err != nil {
			continue
		}
		if sys, ok := st.Sys().(*syscall.Stat_t); !ok || int(sys.Uid) != uid {
			continue
		}
		n, w := usedBy(dir)
		l.OtherInstances += n
		l.OtherWatches += w
	}
	return l
}

// usedBy counts a process's inotify instances and their watches.
func usedBy(dir string) (instances, watches int) {
	fds, err := os.ReadDir(filepath.Join(dir, "fd"))
	if err != nil {
		return 0, 0
	}
	for _, fd := range fds {
		if to, err := os.Readlink(filepath.Join(dir, "fd", fd.Name())); err != nil || to != "anon_inode:inotify" {
			continue
		}
		instances++
		info, err := os.ReadFile(filepath.Join(dir, "fdinfo", fd.Name()))
		if err != nil {
			continue
		}
		watches += bytes.Count(info, []byte("inotify wd:"))
	}
	return instances, watches
}

func readInt(path string) (int, error) {
	b, err := os.ReadFile(path)
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(strings.TrimSpace(string(b)))
}

// networkTypes is the set of network filesystems. FUSE filesystems are identified by subtype.
var networkTypes = map[string]bool{
	"nfs": true, "nfs4": true, "cifs": true, "smb3": true, "smbfs": true, "ncpfs": true, "afs": true, "ceph": true, "9p": true,
	"glusterfs": true, "lustre": true, "gpfs": true, "ocfs2": true, "gfs2": true,
	"fuse.sshfs": true, "fuse.rclone": true, "fuse.s3fs": true, "fuse.glusterfs": true, "fuse.ceph": true, "fuse.gvfsd-fuse": true, "fuse.davfs2": true,
}

// filesystemType returns the type of the filesystem that contains dir.
func filesystemType(dir string) (name string, network bool) {
	f, err := os.Open("/proc/self/mountinfo")
	if err != nil {
		return "", false
	}
	defer f.Close()
	real, err := filepath.EvalSymlinks(dir)
	if err != nil {
		return "", false
	}
	best := -1
	for s := bufio.NewScanner(f); s.Scan(); {
		at, kind, ok := parseMountLine(s.Text())
		contains := at == "/" || real == at || strings.HasPrefix(real, at+"/")
		// The longest matching mount point wins. A later mount hides an earlier one at the same
		// place.
		if ok && contains && len(at) >= best {
			best = len(at)
			name = kind
		}
	}
	return name, networkTypes[name]
}

// parseMountLine parses a line of mountinfo. See proc_pid_mountinfo(5).
func parseMountLine(line string) (at, kind string, ok bool) {
	left, right, found := strings.Cut(line, " - ")
	fields, after := strings.Fields(left), strings.Fields(right)
	if !found || len(fields) < 5 || len(after) < 1 {
		return "", "", false
	}
	return unescape(fields[4]), after[0], true
}

// unescape decodes the octal escapes (\ooo) that mountinfo uses for whitespace.
func unescape(s string) string {
	var sb strings.Builder
	for i := 0; i < len(s); i++ {
		if s[i] == '\\' && i+3 < len(s) {
			if n, err := strconv.ParseUint(s[i+1:i+4], 8, 8); err == nil {
				sb.WriteByte(byte(n))
				i += 3
				continue
			}
		}
		sb.WriteByte(s[i])
	}
	return sb.String()
}
