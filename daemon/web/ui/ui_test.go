package ui

import (
	"bytes"
	"context"
	"encoding/base64"
	"flag"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/danielgtaylor/huma/v2"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

var update = flag.Bool("update", false, "rewrite docs/reference/openapi.yaml")

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestOpenAPIIsCurrent(t *testing.T) {
	const file = "../../../docs/reference/openapi.yaml"
	want, err := registerAPI(http.NewServeMux(), handlers{node: api.NewClient("")}).YAML()
	must(t, err)
	if *update {
		must(t, os.WriteFile(file, want, 0o644))
	}
	if got, _ := os.ReadFile(file); !bytes.Equal(got, want) {
		t.Errorf("%s is out of date; run: go test ./daemon/web/ui -run OpenAPI -update", file)
	}
}

// A forwarded operation receives only valid requests, and its result is the response.
func FuzzForward(f *testing.F) {
	auth := &authenticator{file: filepath.Join(f.TempDir(), "token")}
	token, _, err := auth.issue(false, codeLifetime)
	if err != nil {
		f.Fatal(err)
	}
	node := api.Handlers{}
	api.OpPurge.Handle(node, func(_ context.Context, r api.PurgeRequest) (api.PurgeResult, error) {
		return api.PurgeResult{Plan: r.Plan}, nil
	})
	mux := http.NewServeMux()
	forward(newAPI(mux, adminDoor{auth, node}, huma.DefaultJSONFormat), api.OpPurge.Operation)

	const valid = `{"plan":"p","target":{"rel":{"b64":"/w=="}}}`
	known := map[string]int{valid: 200, ``: 400, `{`: 400, `{"future":1}`: 422, `{"plan":1}`: 422, `{"target":{"rel":{"b64":"!"}}}`: 422}
	for body := range known {
		f.Add(body)
	}
	f.Fuzz(func(t *testing.T, body string) {
		r := httptest.NewRequest("POST", apiPrefix+"purge", strings.NewReader(body))
		r.Header.Set("Authorization", "Bearer "+token)
		w := httptest.NewRecorder()
		mux.ServeHTTP(w, r)
		if want, ok := known[body]; ok && w.Code != want || w.Code >= 500 {
			t.Errorf("%q: got %d, %s", body, w.Code, w.Body)
		}
		if body == valid && !strings.Contains(w.Body.String(), `"plan":"p"`) {
			t.Errorf("got %s", w.Body)
		}
	})
}

func TestCodesAndLinksExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := &authenticator{file: filepath.Join(t.TempDir(), "token")}
		_, code, err := a.issue(false, codeLifetime)
		must(t, err)
		ticket, err := sign(a.signer(), "", "data")
		must(t, err)
		time.Sleep(codeLifetime + time.Second)
		if a.redeem(code) != "" {
			t.Error("an expired code was accepted")
		}
		if data, ok := verify[string](a.signer(), ticket); !ok || data.Value != "data" {
			t.Errorf("verify = %v, %v", data, ok)
		}
		if _, ok := verify[api.RawPath](a.signer(), ticket); ok {
			t.Error("a ticket was accepted for another purpose")
		}
		time.Sleep(ticketLifetime - codeLifetime)
		if _, ok := verify[string](a.signer(), ticket); ok {
			t.Error("an expired link was accepted")
		}
	})
}

func TestTruncatedTokenGrantsNothing(t *testing.T) {
	for _, token := range []string{"", "A"} {
		a := &authenticator{file: filepath.Join(t.TempDir(), "token")}
		must(t, os.WriteFile(a.file, []byte(token), 0o600))
		ticket, err := sign(a.signer(), "", "data")
		must(t, err)
		if _, ok := verify[string](a.signer(), ticket); ok || a.allows("Bearer "+token) {
			t.Errorf("the token %q gave access", token)
		}
	}
}

func FuzzContentTicket(f *testing.F) {
	f.Add(mac[grant]("", "e30") + ".e30")
	f.Add(`{"value":{"version":{"target":{"rel":{"b64":"/w=="}}}}}`)
	f.Fuzz(func(t *testing.T, input string) {
		if _, ok := verify[grant]("key", input); ok {
			t.Error("a forged ticket was accepted")
		}
		body := base64.RawURLEncoding.EncodeToString([]byte(input))
		verify[grant]("key", mac[grant]("key", body)+"."+body) // must not panic
	})
}

func TestHostsOfPublicListener(t *testing.T) {
	s := &Server{addr: &net.TCPAddr{IP: net.IPv4zero}, public: &url.URL{}}
	for host, want := range map[string]bool{"192.0.2.1:7418": true, "[2001:db8::1]": true, "evil.example": false, "": false} {
		if s.allowsHost(host) != want {
			t.Errorf("allowsHost(%q) = %v", host, !want)
		}
	}
}

func TestStaticFilesAreRevalidated(t *testing.T) {
	must(t, fs.WalkDir(static, "static", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		r := httptest.NewRequest("GET", strings.TrimPrefix(name, "static"), nil)
		first, second := httptest.NewRecorder(), httptest.NewRecorder()
		serveStatic(first, r)
		h := first.Header()
		r.Header.Set("If-None-Match", h.Get("ETag"))
		serveStatic(second, r)
		if first.Code != 200 || second.Code != 304 || h.Get("Cache-Control") != "no-cache" ||
			path.Ext(name) == ".js" && !strings.HasPrefix(h.Get("Content-Type"), "text/javascript") {
			t.Errorf("%s: got %d and then %d, with %v", name, first.Code, second.Code, h)
		}
		return nil
	}))
}

// Each line number points at its text, and the lines that are not marked as changed are the same.
func TestDiffDescribesBothSides(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var before, after []string
		for i, op := range rapid.SliceOfN(rapid.IntRange(0, 12), 40, 80).Draw(t, "ops") {
			if op != 7 {
				before = append(before, fmt.Sprintln(i%9))
			}
			if op != 8 {
				after = append(after, fmt.Sprintln(i%9))
			}
		}
		c, err := diff(strings.Join(before, ""), strings.Join(after, ""))
		if err != nil {
			t.Fatal(err)
		}
		for _, l := range slices.Backward(c.Lines) {
			if l.Old > 0 && before[l.Old-1] != l.Text+"\n" || l.New > 0 && after[l.New-1] != l.Text+"\n" {
				t.Fatalf("wrong line number: %+v", l)
			}
			switch l.Op {
			case "delete":
				before = slices.Delete(before, l.Old-1, l.Old)
			case "insert":
				after = slices.Delete(after, l.New-1, l.New)
			}
		}
		if !slices.Equal(before, after) {
			t.Fatalf("changes are missing from %+v", c.Lines)
		}
	})
}

func TestDiffLimit(t *testing.T) {
	for _, n := range []int{0, maxCompareLines, maxCompareLines + 1} {
		c, err := diff("", strings.Repeat("x\n", n))
		if err != nil || len(c.Lines) != min(n, maxCompareLines) || c.More != (n > maxCompareLines) {
			t.Errorf("%d lines: got %d, more = %v, error %v", n, len(c.Lines), c.More, err)
		}
	}
}
