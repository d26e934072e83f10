package status

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

func TestStatusMentionsGuests(t *testing.T) {
	now := time.Now()
	key := id.Node{1}
	var shares []cluster.NamedShare
	for _, share := range []meta.Share{
		{Name: "invited", Created: now},
		{Name: "expired", Guest: key, Expires: now},
		{Name: "reader", Guest: key, Quota: 1 << 20, Used: 1 << 20},
		{Name: "roomy", Guest: key, Write: true, Quota: 1 << 20, Used: 1 << 19},
		{Name: "unlimited", Guest: key, Write: true, Used: 1 << 30},
		{Name: "full", Guest: key, Write: true, Quota: 1 << 20, Used: 1000 << 10},
		{Name: "first", Guest: key, Suspended: true},
		{Name: "second", Suspended: true},
	} {
		shares = append(shares, cluster.NamedShare{Share: share, FolderName: "docs"})
	}
	st := api.Status{Folders: []api.FolderStatus{{Name: "docs"}, {Name: "private"}}}
	addGuests(&st, shares, now)

	if got, want := st.Folders[0].Guests, []string{"reader", "roomy", "unlimited", "full"}; !slices.Equal(got, want) {
		t.Errorf("guests of docs: got %q, want %q", got, want)
	}
	if got := st.Folders[1].Guests; got != nil {
		t.Errorf("guests of a private folder: %q", got)
	}
	if len(st.NoticeReasons) != 2 {
		t.Fatalf("got the notices %v, want two", st.NoticeReasons)
	}
	text := render.ForTerminal(st.NoticeReasons...)
	for _, want := range []string{`"full" has used 1.02 MB`, "2 shares are suspended", "lockstep share set docs first --resume"} {
		if !strings.Contains(text, want) {
			t.Errorf("%q does not contain %q", text, want)
		}
	}
}

func TestSuspendedDeviceIsNamedInsteadOfItsLinks(t *testing.T) {
	key := id.Node{1}
	link := meta.Share{Name: "link-a", Kind: command.ShareLink, Guest: key, MakerSuspended: true}
	phone := meta.Share{Name: "phone", Kind: command.ShareDevice, Device: command.ShareID{1}, Guest: key, Suspended: true}
	shares := []cluster.NamedShare{
		{Share: link, FolderName: "docs"}, {Share: phone, FolderName: "docs"}, {Share: phone, FolderName: "photos"},
	}
	var st api.Status
	addGuests(&st, shares, time.Now())
	if got := st.NoticeReasons[0]; got.Detail != "phone" || got.Count != 1 {
		t.Errorf("got %q, want advice to resume only the phone", render.Text(got))
	}
}

func TestEachSuspendedDeviceGetsItsCommand(t *testing.T) {
	var shares []cluster.NamedShare
	for _, share := range []meta.Share{
		{Name: "ipad", Kind: command.ShareDevice, Device: command.ShareID{1}, Guest: id.Node{1}, Suspended: true},
		{Name: "link-a", Kind: command.ShareLink, Guest: id.Node{1}, Suspended: true},
		{Name: "phone", Kind: command.ShareDevice, Device: command.ShareID{2}, Guest: id.Node{1}, Suspended: true},
	} {
		shares = append(shares, cluster.NamedShare{Share: share, FolderName: "docs"})
	}
	var st api.Status
	addGuests(&st, shares, time.Now())
	text := render.ForTerminal(st.NoticeReasons...)
	if strings.Index(text, "link-a") < strings.Index(text, "phone") {
		t.Errorf("%q names a link before a device, which it may need", text)
	}
	for _, share := range shares {
		if want := "lockstep share set docs " + share.Name + " --resume"; !strings.Contains(text, want) {
			t.Errorf("%q does not contain %q", text, want)
		}
	}
}

func TestPeopleShareOneNotice(t *testing.T) {
	ofSam := meta.Personal{Person: command.ShareID{1}}
	share := func(kind command.ShareKind, suspended bool) cluster.NamedShare {
		s := meta.Share{Name: "sam", Label: "Sam", Kind: kind, Guest: id.Node{1}, Suspended: suspended, Personal: ofSam}
		if kind == command.SharePerson {
			s.ID = ofSam.Person
		}
		return cluster.NamedShare{Share: s, FolderName: "sam"}
	}
	sam, pausedSam := share(command.SharePerson, false), share(command.SharePerson, true)
	phone, pausedPhone := share(command.ShareBrowser, false), share(command.ShareBrowser, true)
	const lockedOut, paused = "Sam cannot reach their files", "some folders, devices or links of Sam are paused"
	for _, c := range []struct {
		shares []cluster.NamedShare
		want   []string
	}{
		{[]cluster.NamedShare{sam, phone}, nil},
		{[]cluster.NamedShare{pausedSam, phone}, []string{lockedOut}},
		{[]cluster.NamedShare{sam, pausedPhone, pausedPhone}, []string{lockedOut}},
		{[]cluster.NamedShare{sam, phone, pausedPhone}, []string{paused}},
		{[]cluster.NamedShare{sam, phone, share(command.ShareLink, true)}, []string{paused}},
	} {
		var st api.Status
		addGuests(&st, c.shares, time.Now())
		var got []string
		for _, r := range st.NoticeReasons {
			got = append(got, render.Message(r))
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("got %q, want %q for %+v", got, c.want, c.shares)
		}
	}
}
