package attrs

import (
	"errors"
	"fmt"
	"maps"
	"os/user"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/internal/fields"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// Scope is a set of classes of attributes. The values are part of the stored format.
type Scope uint8

// Classes of attributes. Applying any but UserXattrs needs root.
const (
	Owners Scope = 1 << iota
	UserXattrs
	PrivilegedXattrs

	Xattrs = UserXattrs | PrivilegedXattrs
)

// capability grants privileges to a program. Its shared value ends with the hash of the content that it
// was set on, and it is applied to no other. Otherwise anyone who can edit the file on any node would
// gain those privileges.
const capability = "security.capability"

// scopeOf returns the class of an extended attribute, or 0 if it has a meaning only on its machine.
func scopeOf(name string) Scope {
	switch namespace, rest, _ := strings.Cut(name, "."); {
	case namespace == "user" && !slices.Contains([]string{"com.apple.decmpfs", "com.apple.macl", "com.apple.provenance", "com.apple.lastuseddate#PS"}, rest):
		return UserXattrs
	case namespace == "trusted", name == capability, name == "security.NTACL":
		return PrivilegedXattrs
	}
	return 0
}

// Values holds attributes in the form that nodes share.
type Values struct {
	// User and Group are names, or decimal IDs if there is no name. They are empty if unknown.
	User, Group string
	// Xattrs has the names and values in byte order of the names, each with a uvarint length.
	Xattrs string
	// Content is the hash of the file that has the attributes.
	Content id.Digest
}

func encodeXattrs(all map[string]string) string {
	var b []byte
	for _, name := range slices.Sorted(maps.Keys(all)) {
		b = fields.AppendText(fields.AppendText(b, name), all[name])
	}
	return string(b)
}

// decodeXattrs returns an empty map for malformed input.
func decodeXattrs(encoded string) map[string]string {
	all, r := map[string]string{}, fields.NewReader([]byte(encoded))
	for r.Len() > 0 {
		name := r.Text(r.Len())
		all[name] = r.Text(r.Len())
	}
	if !r.Done() {
		clear(all)
	}
	return all
}

// Scope returns the classes of which v has a value.
func (v Values) Scope() (s Scope) {
	if v.User != "" {
		s = Owners
	}
	if v.Xattrs != "" {
		for name := range decodeXattrs(v.Xattrs) {
			s |= scopeOf(name)
		}
	}
	return s
}

// Without returns v without the given classes.
func (v Values) Without(s Scope) Values {
	if s&Owners != 0 {
		v.User = ""
		v.Group = ""
	}
	all := decodeXattrs(v.Xattrs)
	maps.DeleteFunc(all, func(name, _ string) bool { return scopeOf(name)&s != 0 })
	v.Xattrs = encodeXattrs(all)
	return v
}

// A Syncer converts between inodes and Values. It caches account names for a few seconds. The zero
// Syncer is ready, and is safe for concurrent use.
type Syncer struct {
	mu      sync.Mutex
	cache   map[query]string
	expires time.Time
}

// Read returns v with the classes in scope taken from n. Names that still mean n's owner are kept.
func (s *Syncer) Read(n vfs.Inode, scope Scope, v Values) (Values, error) {
	if scope&Owners != 0 {
		st, err := n.Stat()
		if err != nil {
			return v, fmt.Errorf("read the owner: %w", err)
		}
		if s.id(userID, v.User) != int(st.UID) {
			v.User = s.name(userName, st.UID)
		}
		if s.id(groupID, v.Group) != int(st.GID) {
			v.Group = s.name(groupName, st.GID)
		}
	}
	if scope&Xattrs == 0 {
		return v, nil
	}
	all, err := n.Xattrs()
	if err != nil {
		return v, fmt.Errorf("read extended attributes: %w", err)
	}
	merged := decodeXattrs(v.Without(scope).Xattrs)
	for name, value := range all {
		if name == capability {
			value += string(v.Content[:])
		}
		if scopeOf(name)&scope != 0 {
			merged[name] = value
		}
	}
	v.Xattrs = encodeXattrs(merged)
	return v, nil
}

// Apply changes the classes in scope from old to want. It leaves extended attributes that are in
// neither. It continues after errors, and returns the classes that they affected.
func (s *Syncer) Apply(n vfs.Inode, scope Scope, old, want Values) (failed Scope, err error) {
	if scope&Owners != 0 && want.User != "" { // This comes first, because it clears capabilities.
		if err = s.chown(n, want); err != nil {
			failed = Owners
		}
	}
	if scope&Xattrs == 0 {
		return failed, err
	}
	have, readErr := n.Xattrs()
	if readErr != nil {
		return failed | scope&Xattrs, errors.Join(err, fmt.Errorf("read extended attributes: %w", readErr))
	}
	known, wanted := decodeXattrs(old.Xattrs), decodeXattrs(want.Xattrs)
	maps.Copy(known, wanted)
	if value, ok := strings.CutSuffix(wanted[capability], string(want.Content[:])); ok {
		wanted[capability] = value
	} else {
		delete(wanted, capability)
	}
	for _, name := range differing(have, wanted) {
		if _, ok := known[name]; ok && scopeOf(name)&scope != 0 {
			if setErr := setXattr(n, name, wanted); setErr != nil {
				failed |= scopeOf(name)
				if err == nil {
					err = setErr
				}
			}
		}
	}
	return failed, err
}

func (s *Syncer) chown(n vfs.Inode, want Values) error {
	uid, gid := s.id(userID, want.User), s.id(groupID, want.Group)
	st, err := n.Stat()
	differs := uid != int(st.UID) || gid != int(st.GID)
	if err == nil && differs {
		err = n.Chown(uid, gid)
	}
	unknown := uid == -1 || gid == -1
	if err == nil && unknown {
		err = errors.New("no such user or group on this machine")
	}
	if err != nil {
		return fmt.Errorf("set owner %q: %w", want.User+":"+want.Group, err)
	}
	return nil
}

// column is what a query asks for.
type column uint8

const (
	userID column = iota
	groupID
	userName
	groupName
)

type query struct {
	column column
	key    string
}

// id returns -1 for an unknown name.
func (s *Syncer) id(c column, name string) int {
	n, err := strconv.ParseUint(s.lookup(query{c, name}), 10, 32)
	if err != nil {
		return -1
	}
	return int(n)
}

func (s *Syncer) name(c column, id uint32) string {
	return s.lookup(query{c, strconv.FormatUint(uint64(id), 10)})
}

func (s *Syncer) lookup(q query) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now := time.Now(); now.After(s.expires) {
		s.cache = map[query]string{}
		s.expires = now.Add(5 * time.Second)
	}
	if _, ok := s.cache[q]; !ok {
		s.cache[q] = q.run()
	}
	return s.cache[q]
}

// run returns the key if there is no such account.
func (q query) run() string {
	switch q.column {
	case userID:
		if u, err := user.Lookup(q.key); err == nil {
			return u.Uid
		}
	case groupID:
		if g, err := user.LookupGroup(q.key); err == nil {
			return g.Gid
		}
	case userName:
		if u, err := user.LookupId(q.key); err == nil {
			return u.Username
		}
	case groupName:
		if g, err := user.LookupGroupId(q.key); err == nil {
			return g.Name
		}
	}
	return q.key
}
