package home

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/home/config"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/level"
	"github.com/lockstep-sync/lockstep/internal/test/golden"
	"github.com/lockstep-sync/lockstep/meta/command"
)

func TestConfigIsStrict(t *testing.T) {
	h := Dir(t.TempDir())
	for name, text := range map[string]string{
		"unknown field": `{"version":2,"cluster":"00000000000000000000000000000000","name":"a","listen":"","advertise":"","extra":1}`,
		"newer version": `{"version":3,"cluster":"00000000000000000000000000000000","name":"a","listen":"","advertise":""}`,
		"truncated":     `{"version":2`,
	} {
		if err := os.WriteFile(h.ConfigFile(), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := h.LoadConfig(); err == nil || errors.Is(err, ErrNoNode) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestLockIsExclusive(t *testing.T) {
	h := Dir(t.TempDir())
	release, err := h.Lock()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := h.Lock(); !errors.Is(err, ErrLocked) {
		t.Errorf("a second lock: %v", err)
	}
	release()
	again, err := h.Lock()
	if err != nil {
		t.Fatalf("after the release: %v", err)
	}
	again()
}

func goldenConfigs() map[string]Config {
	return map[string]Config{
		"node_first.golden":  {Level: level.Floor, Cluster: id.Cluster{0xcc, 15: 1}, Name: "desk", Listen: "0.0.0.0:7417", Advertise: "192.0.2.1:7417", First: true},
		"node_follow.golden": {Level: level.Floor, Cluster: id.Cluster{0xcc, 15: 1}, Name: "desk", Listen: ":7417", Advertise: "192.0.2.1:7417", First: true, Follow: true},
		"node_joined.golden": {
			Level: level.Floor, Cluster: id.Cluster{0xcc, 15: 1}, Name: "laptop-2", Listen: "[::]:7417", Advertise: "[2001:db8::1]:7417",
			Members: []command.NodeRecord{
				{
					ID: id.Node{1}, Name: "desk", Address: "192.0.2.1:7417", Role: command.RoleVoter,
					AdmittedBy: id.Node{1}, Signature: []byte{1, 2, 0xff}, Added: time.Unix(5, 6).UTC(),
				},
				{
					ID: id.Node{2}, Name: "laptop-2", Address: "[2001:db8::1]:7417", Role: command.RoleLearner,
					AdmittedBy: id.Node{1}, Added: time.Unix(1<<31, 0).UTC(),
				},
			},
		},
	}
}

// node.json is written atomically and has no checksum. Truncation, unknown fields and unknown
// versions must still be rejected.
func TestGoldenConfig(t *testing.T) {
	t.Parallel()
	for name, want := range goldenConfigs() {
		h := Dir(t.TempDir())
		if err := h.SaveConfig(want); err != nil {
			t.Fatal(err)
		}
		data, err := os.ReadFile(filepath.Join(string(h), "node.json"))
		if err != nil {
			t.Fatal(err)
		}
		// The golden files have the oldest format that is read as it is. Only the number has changed since.
		stored := golden.Text(t, name, strings.Replace(string(data), `"version": 24`, `"version": 2`, 1))
		write := func(text string) {
			t.Helper()
			if err := os.WriteFile(h.ConfigFile(), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		write(stored)
		if got, err := h.LoadConfig(); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, %v; want %+v", name, got, err, want)
		}
		for n := range len(stored) - 2 { // the last two are "}\n"
			write(stored[:n])
			if _, err := h.LoadConfig(); err == nil || errors.Is(err, ErrNoNode) {
				t.Fatalf("%s truncated to %d bytes: %v", name, n, err)
			}
		}
		for what, text := range map[string]string{
			"a later version":  strings.Replace(stored, `"version": 2`, `"version": 3`, 1),
			"no version":       strings.Replace(stored, `"version": 2,`, ``, 1),
			"an unknown field": strings.Replace(stored, `"name"`, `"nome"`, 1),
		} {
			write(text)
			if _, err := h.LoadConfig(); err == nil {
				t.Errorf("%s: accepted %s", name, what)
			}
		}
	}
}

func TestWithSettings(t *testing.T) {
	t.Parallel()
	own, _, err := net.SplitHostPort(DetectAddress("", "1", "192.0.2.9:1"))
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		config            Config
		set               config.Config
		listen, advertise string
	}{
		"no settings":                 {Config{Listen: ":7000", Advertise: "192.0.2.9:7000"}, config.Config{}, ":7000", "192.0.2.9:7000"},
		"address changed":             {Config{Listen: ":7000", Advertise: "192.0.2.9:7000", Follow: true}, config.Config{}, ":7000", net.JoinHostPort(own, "7000")},
		"listen set":                  {Config{Listen: ":7000", Advertise: "192.0.2.9:7000", Follow: true}, config.Config{Listen: "127.0.0.1:7001"}, "127.0.0.1:7001", "127.0.0.1:7001"},
		"listen set, advertise given": {Config{Listen: ":7000", Advertise: "me.example:1"}, config.Config{Listen: ":7001"}, ":7001", "me.example:1"},
		"advertise set":               {Config{Listen: ":7000", Advertise: "192.0.2.9:7000", Follow: true}, config.Config{Advertise: "me.example:1"}, ":7000", "me.example:1"},
		"loopback address":            {Config{Listen: "127.0.0.1:7000", Advertise: "127.0.0.1:7000", Follow: true}, config.Config{}, "127.0.0.1:7000", "127.0.0.1:7000"},
		"host name":                   {Config{Listen: "desk.example:7000", Follow: true}, config.Config{}, "desk.example:7000", "desk.example:7000"},
	} {
		got := c.config.WithSettings(c.set)
		if got.Listen != c.listen || got.Advertise != c.advertise {
			t.Errorf("%s: listen %q, advertise %q; want %q, %q", name, got.Listen, got.Advertise, c.listen, c.advertise)
		}
	}
}

func TestDetectAddress(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ host, port, was, want string }{
		{"192.0.2.1", "7", "x:1", "192.0.2.1:7"}, {"desk.example", "7", "", "desk.example:7"}, {"::1", "7", "", "[::1]:7"},
	} {
		if got := DetectAddress(c.host, c.port, c.was); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
	if len(InterfaceAddresses()) == 0 {
		if got := DetectAddress("", "7", "192.0.2.9:1"); got != "192.0.2.9:7" {
			t.Errorf("without a network: got %s", got)
		}
	}
}

// FuzzHomeFiles checks that node.json and other JSON files are either understood or rejected.
func FuzzHomeFiles(f *testing.F) {
	f.Add([]byte(`null`))
	f.Add([]byte(`{"version":2,"name":"a","listen":":1","members":[{"Name":"b"}]}`))
	h := Dir(f.TempDir())
	f.Fuzz(func(t *testing.T, data []byte) {
		if err := os.WriteFile(h.ConfigFile(), data, 0o600); err != nil {
			t.Fatal(err)
		}
		if c, err := h.LoadConfig(); err == nil && (c.Level < level.Floor || c.Level > level.Latest) {
			t.Errorf("accepted node.json version %d", c.Level)
		}
		if err := ReadJSON(h.ConfigFile(), new(any)); err == nil && len(data) > 0 && !json.Valid(data) {
			t.Error("ReadJSON accepted malformed JSON")
		}
	})
}

func TestHomeOfALaterReleaseIsLeftAlone(t *testing.T) {
	t.Parallel()
	h := Dir(t.TempDir())
	later := fmt.Sprintf(`{"new_key": 1, "version": %d}`, level.Latest+1)
	if err := os.WriteFile(h.ConfigFile(), []byte(later), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := h.LockExisting(); !errors.Is(err, ErrNewFormat) {
		t.Errorf("LockExisting: %v", err)
	}
	if err := h.Create(); !errors.Is(err, ErrNewFormat) {
		t.Errorf("Create: %v", err)
	}
	if entries, _ := os.ReadDir(string(h)); len(entries) != 1 {
		t.Errorf("the directory has %v", entries)
	}
}

// An earlier release must refuse the home before this one writes anything that it could not read.
func TestLockRaisesAnOldHome(t *testing.T) {
	t.Parallel()
	for version, want := range map[int]int{1: 1, 2: 24, 19: 24, 22: 24, 24: 24, 25: 25, 99: 99} {
		h := Dir(t.TempDir())
		text := fmt.Appendf(nil, `{"version": %d, "name": "desk"}`, version)
		if err := os.WriteFile(h.ConfigFile(), text, 0o600); err != nil {
			t.Fatal(err)
		}
		release, err := h.Lock()
		if err != nil {
			t.Fatal(err)
		}
		release()
		text, err = os.ReadFile(h.ConfigFile())
		if err != nil {
			t.Fatal(err)
		}
		var got storedConfig
		if err := json.Unmarshal(text, &got); err != nil || got.Version != want || got.Name != "desk" {
			t.Errorf("version %d became %s, %v; want version %d", version, text, err, want)
		}
	}
}
