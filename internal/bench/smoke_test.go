package main

import (
	"encoding/json"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// TestSmoke runs most workloads on tiny inputs and checks that they produce results.
func TestSmoke(t *testing.T) {
	testutil.SkipUnlessLong(t)
	if runtime.GOOS != "linux" {
		t.Skip("SKIPPED: the benchmarks require Linux")
	}
	dir := t.TempDir()
	lines := filepath.Join(dir, "figures.jsonl")
	cmd := exec.Command("go", "run", ".", "-runs", "1", "-scale", "0.002", "-tools", "cp,floor,lockstep", "-dir", dir, "-json", lines, "-image", "2",
		"-workloads", "W1,W3,W4,W4b,W5,W7,W7c,W9,W10,W12,W12b,W13,W16,W17,W18,W19,W20,W22,W22b,W23,W24,W25,W26,W27,W28,W28b,W30")
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	b, err := os.ReadFile(lines)
	if err != nil {
		t.Fatal(err)
	}
	have := map[string]bool{}
	for line := range strings.Lines(string(b)) {
		var f result
		if err := json.Unmarshal([]byte(line), &f); err != nil {
			t.Fatalf("%q: %v", line, err)
		}
		if f.Note != "" {
			t.Errorf("%s %s: %s", f.Workload, f.Tool, f.Note)
		}
		have[f.Workload+" "+f.Tool] = true
	}
	for _, want := range []string{"W1 cp", "W1 floor", "W3 floor", "W10 floor", "W1 lockstep", "W3 lockstep", "W4 lockstep", "W5 lockstep",
		"W7 lockstep", "W9 lockstep", "W10 lockstep", "W12 lockstep", "W12b lockstep", "W4b lockstep", "W16 lockstep", "W18 lockstep",
		"W19 lockstep", "W7c lockstep", "W22 lockstep", "W22b lockstep", "W23 lockstep", "W24 lockstep",
		"W26 lockstep", "W30 lockstep"} {
		if !have[want] {
			t.Errorf("no result for %s in\n%s", want, out)
		}
	}
	if !have["W13 lockstep"] && !strings.Contains(string(out), "counting traffic requires root") {
		t.Errorf("no result for W13 in\n%s", out)
	}
	for _, want := range []string{"W17 lockstep", "W20 lockstep"} {
		if !have[want] && missingProgram("ss") == "" {
			t.Errorf("no result for %s in\n%s", want, out)
		}
	}
	for _, want := range []string{"W25 lockstep", "W28b lockstep"} {
		if !have[want] && missingProgram("strace") == "" {
			t.Errorf("no result for %s in\n%s", want, out)
		}
	}
	for _, want := range []string{"W27 lockstep", "W28 lockstep"} {
		if !have[want] && needAppPrograms(nil) == nil {
			t.Errorf("no result for %s in\n%s", want, out)
		}
	}
	if err := writeReport(io.Discard, lines, filepath.Join(dir, "chart.svg")); err != nil {
		t.Error(err)
	}
	left, err := filepath.Glob(filepath.Join(dir, "lockstep-bench-*"))
	if err != nil || len(left) > 0 {
		t.Errorf("left behind: %q, %v", left, err)
	}
}
