package attrs

import (
	"encoding/binary"
	"slices"
	"strings"

	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// Linux stores an ACL as a version, followed by entries. Each has a 16-bit tag, 16 bits of permissions and a 32-bit
// ID, in little-endian order. See include/uapi/linux/posix_acl_xattr.h.
const (
	aclVersion   = "\x02\x00\x00\x00"
	aclEntrySize = 8

	tagGroup = 0x04
	tagMask  = 0x10
	tagOther = 0x20
)

// Permitted returns the permission bits that a new entry in the directory can get. The default ACL decides that, or
// else the process's umask; see acl(5). The owner's bits are always included, because syncing needs them.
func (d Defaults) Permitted() uint32 {
	const owner = 0o700
	entries, hasACL := strings.CutPrefix(d.acl, aclVersion)
	if !hasACL {
		return owner | 0o777&^umask
	}
	byTag := map[uint16]uint32{}
	for e := range slices.Chunk([]byte(entries), aclEntrySize) {
		if len(e) == aclEntrySize {
			byTag[binary.LittleEndian.Uint16(e)] = uint32(e[2] & 0o7)
		}
	}
	group, hasMask := byTag[tagMask]
	if !hasMask {
		group = byTag[tagGroup]
	}
	return owner | group<<3 | byTag[tagOther]
}

// IsMultiUser reports whether a directory seems to be set up for several users: it has a POSIX default ACL, or
// is setgid and writable by its group. It returns false if the directory cannot be examined.
func IsMultiUser(dir string) bool {
	const setgidAndGroupWrite = Setgid | 0o020
	f, err := vfs.OpenReal(dir)
	if err != nil {
		return false
	}
	defer f.Close()
	n, err := f.OpenInode("")
	if err != nil {
		return false
	}
	defer n.Close()
	st, xattrs, err := read(n)
	if err != nil {
		return false
	}
	return strings.HasPrefix(xattrs[vfs.DefaultACL], aclVersion) || st.Mode&setgidAndGroupWrite == setgidAndGroupWrite
}
