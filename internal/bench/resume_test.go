package main

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"time"
)

type namedTool struct {
	tool
	as string
}

func (n namedTool) name() string { return n.as }

// Resuming loads earlier results, skips completed runs and counts their time against the
// budget.
func TestResume(t *testing.T) {
	var lines bytes.Buffer
	first := &bench{jsonl: &lines}
	first.finish(completedRun{"src", "cp", 1, 300}, []result{{Workload: "W1", Metric: "wall", Unit: "s", Tool: "cp", Run: 1, Value: 2}})
	first.finish(completedRun{"src", "unison", 1, 300}, []result{{Workload: "W1", Metric: "wall", Unit: "s", Tool: "unison", Run: 1, Note: "over the limit"}})
	for _, s := range summarize(first.results) {
		first.writeJSON(s)
	}
	file := filepath.Join(t.TempDir(), "figures.jsonl")
	if err := os.WriteFile(file, lines.Bytes(), 0o644); err != nil {
		t.Fatal(err)
	}

	b := &bench{patience: time.Minute}
	if err := b.resume(file); err != nil {
		t.Fatal(err)
	}
	if len(b.results) != 2 || len(b.completed) != 2 || b.results[0] != first.results[0] {
		t.Errorf("resumed %v and %v", b.results, b.completed)
	}
	for _, c := range []struct {
		scenario, tool string
		run            int
		want           bool
	}{
		{"src", "cp", 1, false},
		{"src", "cp", 2, true},
		{"src", "unison", 2, false},
		{"big", "unison", 1, true},
	} {
		if got := b.shouldRun(scenario{name: c.scenario}, namedTool{as: c.tool}, c.run); got != c.want {
			t.Errorf("shouldRun(%s, %s, %d) = %v", c.scenario, c.tool, c.run, got)
		}
	}
}
