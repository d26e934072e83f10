package attrs

import (
	"maps"
	"testing"
)

func FuzzXattrs(f *testing.F) {
	f.Add(encodeXattrs(map[string]string{"user.a": "1", "user.empty": "", "trusted.b": "2"}))
	f.Add("\x09short")
	f.Fuzz(func(t *testing.T, encoded string) {
		if all := decodeXattrs(encoded); !maps.Equal(all, decodeXattrs(encodeXattrs(all))) {
			t.Errorf("%q does not survive a round trip", all)
		}
		if v := (Values{Xattrs: encoded}); v.Without(PrivilegedXattrs).Scope() != v.Scope()&UserXattrs {
			t.Errorf("Without removed the wrong attributes from %q", encoded)
		}
	})
}
