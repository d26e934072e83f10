package stignore

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// syncthingConfig keeps Syncthing on loopback. Its arguments are the folders and the API's address.
const syncthingConfig = `<configuration version="37">%s
<gui enabled="true" tls="false"><address>%s</address><apikey>test</apikey></gui>
<options>
  <listenAddress>tcp://127.0.0.1:0</listenAddress>
  <globalAnnounceEnabled>false</globalAnnounceEnabled>
  <localAnnounceEnabled>false</localAnnounceEnabled>
  <relaysEnabled>false</relaysEnabled>
  <natEnabled>false</natEnabled>
  <stunKeepaliveStartS>0</stunKeepaliveStartS>
  <urAccepted>-1</urAccepted>
  <crashReportingEnabled>false</crashReportingEnabled>
  <autoUpgradeIntervalH>0</autoUpgradeIntervalH>
  <startBrowser>false</startBrowser>
</options></configuration>`

// Syncthing must agree with the examples. With random rules, no file that it ignores may sync.
func TestAgainstSyncthing(t *testing.T) {
	if _, err := exec.LookPath("syncthing"); err != nil {
		t.Skip("syncthing is not on PATH; `.ci/soak tools` installs it")
	}
	var roots []string
	for _, e := range examples {
		roots = append(roots, writeFolder(t, e, slices.Concat(e.ignored, e.synced)))
	}
	paths := randomPaths()
	randomRoot := writeFolder(t, example{}, paths)
	st := startSyncthing(t, append(roots, randomRoot))

	for i, e := range examples {
		synced := st.syncedFiles(i, slices.Concat(e.ignored, e.synced))
		for _, p := range slices.Concat(e.ignored, e.synced) {
			if synced[p] != slices.Contains(e.synced, p) {
				t.Errorf("%q: Syncthing syncs %q = %v", e.rules, p, synced[p])
			}
		}
	}
	st.setRules(len(examples), "/a")
	if synced := st.syncedFiles(len(examples), paths); synced["a/ab"] || !synced["ab"] {
		t.Fatalf("a change of rules does not show: %v", synced)
	}
	random := rand.New(rand.NewPCG(1, 2))
	for range 50 {
		e := example{rules: randomRules(random)}
		st.setRules(len(examples), e.rules)
		synced := st.syncedFiles(len(examples), paths)
		set := e.translate(t, "linux")
		for _, p := range paths {
			if !synced[p] && !set.Match(id.Path(p), false).Ignored() {
				t.Errorf("%q: Syncthing ignores %q, but the translation does not", e.rules, p)
				break
			}
		}
	}
}

func randomPaths() (paths []string) {
	for _, dir := range []string{"", "a/", "b/", "a/a/", "a/b/", "b/a/", "b/a/b/"} {
		for _, name := range []string{"ab", "B", "a.x", "é"} {
			paths = append(paths, dir+name)
		}
	}
	return paths
}

func randomRules(random *rand.Rand) string {
	pick := func(from ...string) string { return from[random.IntN(len(from))] }
	var lines []string
	for range 1 + random.IntN(4) {
		var names []string
		for range 1 + random.IntN(3) {
			names = append(names, pick("a", "a", "b", "b", "ab", "*", "**", "*.x", "a*", "?", "[a-b]", "[!a]", "{a,ab}", "a**b"))
		}
		lines = append(lines, pick("", "", "!")+pick("", "", "(?i)")+pick("", "/")+strings.Join(names, "/")+pick("", "", "", "/"))
	}
	return strings.Join(lines, "\n")
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func writeFolder(t *testing.T, e example, paths []string) (root string) {
	t.Helper()
	root = t.TempDir()
	must(t, os.CopyFS(root, e.ruleFiles()))
	for _, p := range append(paths, ".stfolder/marker") {
		must(t, os.MkdirAll(filepath.Join(root, path.Dir(p)), 0o755))
		must(t, os.WriteFile(filepath.Join(root, p), nil, 0o644))
	}
	return root
}

var errNotFound = errors.New("not found")

// syncthing is a running Syncthing, whose folders are named by number.
type syncthing struct {
	t       *testing.T
	address string
}

func startSyncthing(t *testing.T, roots []string) syncthing {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	s := syncthing{t, listener.Addr().String()}
	must(t, listener.Close())
	var folders strings.Builder
	for i, root := range roots {
		fmt.Fprintf(&folders, `<folder id="%d" path=%q fsWatcherEnabled="false"></folder>`, i, root)
	}
	home := t.TempDir()
	must(t, os.WriteFile(filepath.Join(home, "config.xml"), fmt.Appendf(nil, syncthingConfig, &folders, s.address), 0o600))
	cmd := exec.Command("syncthing", "serve", "--home", home, "--no-browser", "--no-restart", "--no-upgrade")
	cmd.Env = append(os.Environ(), "HOME="+home, "STMONITORED=1") // no second process
	cmd.Stdout = t.Output()
	cmd.Stderr = cmd.Stdout
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	must(t, cmd.Start())
	t.Cleanup(func() {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
		_ = cmd.Wait()
	})
	for deadline := time.Now().Add(2 * time.Minute); ; time.Sleep(100 * time.Millisecond) {
		_, err := s.call("POST", "db/scan", "")
		if err == nil {
			return s
		}
		if time.Now().After(deadline) {
			t.Fatal(err)
		}
	}
}

func (s syncthing) call(method, endpoint, body string) ([]byte, error) {
	request, err := http.NewRequestWithContext(s.t.Context(), method, "http://"+s.address+"/rest/"+endpoint, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("X-API-Key", "test")
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode == http.StatusNotFound {
		return nil, errNotFound
	}
	answer, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %s", endpoint, answer)
	}
	return answer, err
}

func (s syncthing) setRules(folder int, rules string) {
	body, err := json.Marshal(map[string][]string{"ignore": strings.Split(rules, "\n")})
	must(s.t, err)
	_, err = s.call("POST", fmt.Sprint("db/ignores?folder=", folder), string(body))
	must(s.t, err)
}

// syncedFiles scans a folder and returns those of the paths that Syncthing offers to other devices.
func (s syncthing) syncedFiles(folder int, paths []string) map[string]bool {
	_, err := s.call("POST", fmt.Sprint("db/scan?folder=", folder), "")
	must(s.t, err)
	synced := map[string]bool{}
	for _, p := range paths {
		answer, err := s.call("GET", fmt.Sprintf("db/file?folder=%d&file=%s", folder, url.QueryEscape(p)), "")
		if errors.Is(err, errNotFound) {
			continue
		}
		must(s.t, err)
		var file struct{ Local struct{ Ignored bool } }
		must(s.t, json.Unmarshal(answer, &file))
		synced[p] = !file.Local.Ignored
	}
	return synced
}
