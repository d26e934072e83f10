package cli

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

func TestSpaceNamesTheSendersOfUnfinishedUploads(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	expires := time.Now().Add(time.Hour)
	space := api.Space{UnfinishedUploads: 30, UploadSenders: []api.UploadSender{
		{ID: "01", Kind: api.ShareKindDevice, Name: "phone", Folder: "photos", Files: 2, Bytes: 20, Expires: expires},
		{Files: 1, Bytes: 10, Expires: expires},
	}}
	api.OpSpace.Handle(w.fake, func(context.Context, api.SpaceRequest) (api.Space, error) { return space, nil })
	out := w.run(t, 0, "status", "--space")
	for _, want := range []string{
		"20 B in 2 files from the device phone, to photos, kept until " + formatMinute(expires),
		"10 B in 1 file from this machine's web interface",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("the output lacks %q:\n%s", want, out)
		}
	}
}
