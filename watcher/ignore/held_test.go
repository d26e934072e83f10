package ignore

import (
	"fmt"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// A peer decides how large the rule files are, so their size must not let a private file go.
func TestFormerRulesBeyondTheLimitStillHold(t *testing.T) {
	t.Parallel()
	padded := Parse([]byte("*.pem\n" + strings.Repeat("padding\n", maxLines-1)))
	var s Set
	for i := range 2 + maxFormerWeight/padded.weight {
		dir := id.Path(fmt.Sprint("d", i))
		s.KeepFormer(Former{dir: {padded}})
		if !s.Match(dir.Join("copy.pem"), false).Ignored() {
			t.Errorf("the former rules of %s hold nothing", dir)
		}
	}
	s.KeepFormer(Former{"d0": {padded}})
	if s.Match("d0/notes", false).Ignored() {
		t.Error("rules that were already kept count again")
	}
}
