// Package hostile builds a program that tries to leave its sandbox.
package hostile

import (
	_ "embed" // for source
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/sandbox"
)

//go:embed testdata/decoder.c
var source string

// Decoder returns the path of a program named vips, in a directory of its own. It attacks this process and the targets,
// which are paths. The test is skipped if there is no C compiler or no sandbox.
func Decoder(t *testing.T, targets ...string) string {
	t.Helper()
	if err := sandbox.Available(); err != nil {
		t.Skip(err)
	}
	if _, err := exec.LookPath("gcc"); err != nil {
		t.Skip("gcc is not installed")
	}
	var list strings.Builder
	for _, target := range targets {
		list.WriteString(strconv.Quote(target) + ",")
	}
	path := filepath.Join(t.TempDir(), "vips")
	compile := exec.CommandContext(t.Context(), "gcc", "-x", "c", "-pthread", "-o", path,
		fmt.Sprint("-DVICTIM=", os.Getpid()), "-DTARGETS="+list.String()+"NULL", "-")
	compile.Stdin = strings.NewReader(source)
	if output, err := compile.CombinedOutput(); err != nil {
		t.Fatalf("compile the hostile decoder: %v\n%s", err, output)
	}
	return path
}
