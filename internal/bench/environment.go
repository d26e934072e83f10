package main

import (
	"context"
	"fmt"
	"maps"
	"os/exec"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"time"
)

// environment is the JSON line that starts each invocation's results.
type environment struct {
	Date  string  `json:"date"`
	CPUs  int     `json:"cpus"`
	Go    string  `json:"go"`
	Scale float64 `json:"scale"`
	// Versions maps tool names to version numbers.
	Versions map[string]string `json:"versions"`
}

var versionNumber = regexp.MustCompile(`\d+\.\d+[\w.+-]*`)

// describeEnvironment asks each selected tool for its version.
func (b *bench) describeEnvironment(ctx context.Context) environment {
	env := environment{Date: time.Now().UTC().Format(time.DateOnly), CPUs: runtime.NumCPU(), Go: runtime.Version(),
		Scale: b.scale, Versions: map[string]string{}}
	for _, t := range b.tools {
		program, arg := t.name(), "--version"
		switch t.name() {
		case "floor":
			continue // part of this program
		case "lockstep":
			program, arg = b.binary, "version"
		case "restic":
			arg = "version"
		case "unison":
			arg = "-version"
		}
		env.Versions[t.name()] = "unknown"
		out, err := exec.CommandContext(ctx, program, arg).Output()
		if v := versionNumber.Find(out); err == nil && v != nil {
			env.Versions[t.name()] = string(v)
		}
	}
	return env
}

// machine describes where and when the benchmark ran.
func (e environment) machine() string {
	s := fmt.Sprintf("%d CPUs, %s, %s", e.CPUs, e.Go, e.Date)
	if e.Scale != 1 {
		s += fmt.Sprintf(", data scaled by %g", e.Scale)
	}
	return s
}

// tools lists the tools with their versions.
func (e environment) tools() string {
	var list []string
	for _, name := range slices.Sorted(maps.Keys(e.Versions)) {
		list = append(list, name+" "+e.Versions[name])
	}
	return strings.Join(list, ", ")
}
