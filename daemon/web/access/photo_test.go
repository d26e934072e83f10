package access

import (
	"testing"

	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

func TestMoreLinksBringNoMoreTurns(t *testing.T) {
	sam := meta.Personal{Person: command.ShareID{1}}
	phone := command.ShareID{2}
	link := func(n byte, maker command.ShareID, of meta.Personal) meta.Share {
		return meta.Share{ID: command.ShareID{9, n}, Kind: command.ShareLink, Maker: maker, Personal: of}
	}
	var none command.ShareID
	for name, tt := range map[string]struct {
		a, b     meta.Share
		isShared bool
	}{
		"a person's links":        {link(1, sam.Person, sam), link(2, command.ShareID{3}, sam), true},
		"a device's links":        {link(1, phone, meta.Personal{}), link(2, phone, meta.Personal{}), true},
		"a person and their link": {meta.Share{ID: sam.Person, Personal: sam}, link(1, sam.Person, sam), false},
		"a member's links":        {link(1, none, meta.Personal{}), link(2, none, meta.Personal{}), false},
	} {
		if got := turnOf(tt.a) == turnOf(tt.b); got != tt.isShared {
			t.Errorf("%s share a turn: %v", name, got)
		}
	}
}
