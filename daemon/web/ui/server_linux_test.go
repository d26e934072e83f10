package ui

import (
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/home/spool"
)

// otherUser is neither root nor the user who runs the test.
var otherUser = &syscall.Credential{Uid: 1234, Gid: 1234}

// serve starts a Server, and returns it with its token and a login code.
func serve(t *testing.T, o Options) (s *Server, token, code string) {
	t.Helper()
	o.TokenFile = filepath.Join(t.TempDir(), "token")
	o.CertificateFile = filepath.Join(t.TempDir(), "certificate")
	o.Uploads = spool.Dir{Path: t.TempDir()}
	o.Log = slog.New(slog.DiscardHandler)
	s, err := Listen(o)
	must(t, err)
	go s.Run(t.Context())
	token, code, err = s.auth.issue(false, codeLifetime)
	must(t, err)
	return s, token, code
}

// curlAs runs curl as a user, or as this one if that is nil. It returns the answer, followed by its status.
func curlAs(t *testing.T, user *syscall.Credential, args ...string) string {
	t.Helper()
	common := []string{"-q", "--noproxy", "*", "--insecure", "-w", "%{http_code}", "-H", "Content-Type: application/json"}
	var answer strings.Builder
	curl := exec.CommandContext(t.Context(), "curl", append(common, args...)...)
	curl.SysProcAttr = &syscall.SysProcAttr{Credential: user}
	curl.Stdout = &answer
	if err := curl.Start(); err != nil {
		t.Skip("needs root and curl:", err)
	}
	must(t, curl.Wait())
	return answer.String()
}

func TestOtherUsersCannotRedeemACode(t *testing.T) {
	s, token, code := serve(t, Options{Listen: "127.0.0.1:0"})
	signsIn := func(user *syscall.Credential) bool {
		answer := curlAs(t, user, "-d", `{"code":"`+code+`"}`, "http://"+s.Address()+apiPrefix+"login")
		return strings.Contains(answer, token)
	}
	if signsIn(otherUser) {
		t.Error("another user has got the token")
	}
	if !signsIn(nil) {
		t.Error("the code no longer works for its owner")
	}
}

// The addresses, apart from loopback, of the network namespace that runIsolated makes.
const ownAddress, secondOwnAddress = "10.9.0.1", "10.9.0.2"

// runIsolated runs a test again in a network namespace, so that no real network reaches its listeners.
func runIsolated(t *testing.T, test func()) {
	const isolated = "LOCKSTEP_TEST_ISOLATED"
	if os.Getenv(isolated) != "" {
		test()
		return
	}
	setUp := fmt.Sprintf("ip link set lo up && ip addr add %s/32 dev lo && ip addr add %s/32 dev lo", ownAddress, secondOwnAddress)
	if err := exec.CommandContext(t.Context(), "unshare", "--net", "sh", "-c", setUp).Run(); err != nil {
		t.Skip("needs root, unshare and ip:", err)
	}
	again := exec.CommandContext(t.Context(), "unshare", "--net", "sh", "-c", setUp+` && exec "$@"`, "sh",
		os.Args[0], "-test.run=^"+t.Name()+"$")
	again.Env = append(os.Environ(), isolated+"=1")
	if output, err := again.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
}

func TestOtherUsersCannotUseTheToken(t *testing.T) {
	const proxy = "https://sync.example.org/"
	runIsolated(t, func() {
		for name, c := range map[string]struct {
			options  Options
			from, to string
			want     string
		}{
			"loopback":                {Options{Listen: "127.0.0.1:0"}, "127.0.0.1", "http://127.0.0.1", "403"},
			"another loopback source": {Options{Listen: "127.0.0.1:0"}, "127.0.0.9", "http://127.0.0.1", "403"},
			"own address":             {Options{Listen: ":0"}, ownAddress, "http://" + ownAddress, "403"},
			"between own addresses":   {Options{Listen: ":0"}, secondOwnAddress, "http://" + ownAddress, "403"},
			"local network":           {Options{Listen: ":0", OnNetwork: true}, ownAddress, "https://" + ownAddress, "403"},
			"proxy":                   {Options{Listen: "127.0.0.1:0", PublicURL: proxy}, "127.0.0.1", "http://127.0.0.1", "200"},
		} {
			s, token, _ := serve(t, c.options)
			url := fmt.Sprintf("%s:%d%svolume", c.to, s.addr.Port, apiPrefix)
			args := []string{"--interface", c.from, "-H", "Authorization: Bearer " + token, "-d", "{}", url}
			if answer := curlAs(t, otherUser, args...); !strings.HasSuffix(answer, c.want) {
				t.Errorf("%s: another user got %q, want status %s", name, answer, c.want)
			}
			if answer := curlAs(t, nil, args...); !strings.HasSuffix(answer, "200") {
				t.Errorf("%s: the owner got %q", name, answer)
			}
		}
	})
}
