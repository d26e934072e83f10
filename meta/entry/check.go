package entry

import (
	"errors"
	"fmt"
	"strings"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// Limits on attributes, in bytes.
const (
	MaxOwner  = 256
	MaxXattrs = 64 << 10
)

// Check returns an error if c is malformed, whatever tree it is applied to.
func (c Change) Check() error {
	switch {
	case c.ID == Root:
		return errors.New("the root cannot be changed")
	case c.Version == VersionID{}:
		return errors.New("the version has no name")
	case !c.Old.Exists() && !c.New.Exists():
		return errors.New("the change has neither an old nor a new value")
	case c.Old.Exists() && c.New.Exists() && c.Old.Kind != c.New.Kind:
		return errors.New("the kind of an entry cannot change")
	}
	return errors.Join(c.Old.Check(), c.New.Check(), checkTime(c.Saved))
}

// Check returns an error unless e is zero or well formed.
func (e Entry) Check() error {
	switch {
	case e == Entry{}:
		return nil
	case !e.Location.valid():
		return fmt.Errorf("invalid name %.300q", e.Name)
	case !e.validFor(e.Kind):
		return fmt.Errorf("%q: invalid content for kind %d", e.Name, e.Kind)
	case e.Mode > 0o7777 || len(e.User) > MaxOwner || len(e.Group) > MaxOwner || len(e.Xattrs) > MaxXattrs:
		return fmt.Errorf("%q: invalid attributes", e.Name)
	}
	return checkTime(e.ModTime)
}

func (l Location) valid() bool {
	if l.Name == "" || l.Name == "." || l.Name == ".." {
		return false
	}
	if l.Parent == Root && id.IsReserved(l.Name) {
		return false
	}
	return len(l.Name) <= id.MaxComponent && !strings.ContainsAny(l.Name, "/\x00")
}

func (c Content) validFor(kind Kind) bool {
	switch kind {
	case File:
		return c.Size >= 0 && c.Target == ""
	case Dir:
		return c == Content{}
	case Symlink:
		return c == Content{Target: c.Target} && c.Target != "" && len(c.Target) <= id.MaxPath && !strings.Contains(c.Target, "\x00")
	}
	return false
}

func checkTime(t Time) error {
	if t.Nanos >= 1e9 {
		return fmt.Errorf("invalid time: %d nanoseconds", t.Nanos)
	}
	return nil
}
