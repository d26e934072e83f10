package node

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

func TestLinkPreviewCountsWhatTheLinkWouldShow(t *testing.T) {
	f := newAppFixture(t)
	before := f.headOf("docs")
	f.owner(api.DriveChange{Action: api.DriveMakeDirectory, Path: "pub/.hidden"}, "")
	for _, p := range []string{"pub/.env", "pub/.hidden/key", "pub/new"} {
		f.owner(saveOf(p, p), p)
	}
	f.settle()
	f.addApp("samira", "pc").want(201, "PUT", "diary", "text")
	phone := f.browserWith(f.addBrowser("samira", "phone"))
	shares := len(f.sharesOf("samira"))

	type shown struct {
		Files, Bytes int
		Private      bool
	}
	earlier := fmt.Sprintf(`{"folder": "docs", "rel": "pub"}, "rev": {"kind": "number", "number": %d}`, before)
	for target, want := range map[string]shown{
		`{"folder": "docs", "rel": "pub"}`:         {Files: 3, Bytes: len("pub/a" + "pub/sub/b" + "pub/new")},
		`{"folder": "docs", "rel": "pub/.hidden"}`: {Files: 1, Bytes: len("pub/.hidden/key")},
		`{"folder": "docs", "rel": "pub/.env"}`:    {Files: 1, Bytes: len("pub/.env")},
		`{"folder": "samira"}`:                     {Files: 1, Bytes: len("text"), Private: true},
		earlier:                                    {Files: 2, Bytes: len("pub/a" + "pub/sub/b")},
	} {
		answer := phone.post("share/link", `{"dry_run": true, "target": `+target+`}`)
		var got struct {
			URL   string
			Shows shown
		}
		f.must(json.Unmarshal([]byte(answer.body), &got))
		if got.Shows != want || got.URL != "" {
			t.Errorf("%s: got %s, want %+v", target, answer.body, want)
		}
	}
	if len(f.sharesOf("samira")) != shares {
		t.Error("a preview has made a link")
	}
}
