package ui

import (
	"cmp"
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
)

// Whatever is added here is on the internet. Keep docs/design/security.md in step.
func TestPublicRoutes(t *testing.T) {
	const (
		wantOpen    = "content/{ticket} login pair recall site zip/{ticket}"
		wantGuarded = "alerts/dismiss arrange browse change compare " +
			"conflicts conflicts/draft conflicts/merge conflicts/resolve conflicts/show " +
			"connect/approve connect/show device/add device/rm devices " +
			"find link log photos/days photos/list qr recent remember rollback session " +
			"share/audience share/link share/rm share/set shares show " +
			"sign-out taken thumbnail undelete undo upload-check uploads/ zip-link"
	)
	var open, guarded []string
	paths := registerPublic(http.NewServeMux(), publicDoor{}).Paths
	for _, path := range slices.Sorted(maps.Keys(paths)) {
		name := strings.TrimPrefix(path, apiPrefix)
		if cmp.Or(paths[path].Post, paths[path].Get).Metadata["public"] != nil {
			open = append(open, name)
		} else {
			guarded = append(guarded, name)
		}
	}
	if got := strings.Join(open, " "); got != wantOpen {
		t.Errorf("without a token: %s", got)
	}
	if got := strings.Join(guarded, " "); got != wantGuarded {
		t.Errorf("with a token: %s", got)
	}
}

func TestBodiesHaveFewValues(t *testing.T) {
	many := strings.Repeat("{},", maxBodyTokens)
	for _, body := range []string{"[" + many + "1]", "[1e999," + many + "1]"} {
		var parsed any
		if err := unmarshalLimited([]byte(body), &parsed); err == nil || parsed != nil {
			t.Errorf("%.20s was parsed, with the error %v", body, err)
		}
	}
	must(t, unmarshalLimited([]byte(`{"text":"`+many+`"}`), new(any)))
}

func TestSelectRange(t *testing.T) {
	for header, want := range map[string][3]int64{
		"": {0, 10, 200}, "bytes=0-": {0, 10, 206}, "bytes=2-4": {2, 3, 206}, "bytes=8-99": {8, 2, 206},
		"bytes=-3": {7, 3, 206}, "bytes=-99": {0, 10, 206}, "bytes=10-": {0, 0, 416}, "bytes=-0": {0, 0, 416},
		"bytes=4-2": {0, 10, 200}, "bytes=0-1,3-4": {0, 10, 200}, "bytes=--1": {0, 10, 200}, "bytes=-": {0, 10, 200},
		"bytes=1-9223372036854775807": {0, 10, 200},
	} {
		offset, length, status := selectRange(header, 10)
		if got := [3]int64{offset, length, int64(status)}; got != want {
			t.Errorf("%q: got %v, want %v", header, got, want)
		}
	}
}

func FuzzPublicBodyAndBase(f *testing.F) {
	f.Add(`{"paths":[{"b64":"/w=="},1e999]}`)
	f.Add("eyJpZCI6IjAxIn0")
	f.Fuzz(func(t *testing.T, input string) {
		if unmarshalLimited([]byte(input), new(any)) == nil && !json.Valid([]byte(input)) {
			t.Error("invalid JSON was accepted")
		}
		_, _ = decodeBase(input) // must not panic
	})
}
