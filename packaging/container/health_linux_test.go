// Package container tests the scripts of the container image.
package container

import (
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// The health check runs as root, but its HOME is a volume that the daemon's user can write.
func TestHealthCheckTakesNoOrdersFromTheVolume(t *testing.T) {
	if _, err := exec.LookPath("curl"); err != nil {
		t.Skip("curl is not installed")
	}
	server := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer server.Close()
	home := t.TempDir()
	planted := filepath.Join(home, "planted")
	if err := os.WriteFile(filepath.Join(home, ".curlrc"), []byte("dump-header = \""+planted+"\"\n"), 0o644); err != nil {
		t.Fatal(err)
	}

	cmd := exec.CommandContext(t.Context(), "sh", "lockstep-health")
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + home, "LOCKSTEP_ADMIN_LISTEN=" + server.Listener.Addr().String()}
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if _, err := os.Stat(planted); err == nil {
		t.Error("curl has written the file that .curlrc names")
	}
}
