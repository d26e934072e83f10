package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// bench is the state of one invocation of the command.
type bench struct {
	binary    string // path of the lockstep binary
	fs        string // working directory; a dedicated filesystem if isolated
	imageDir  string // directory for filesystem images
	isolated  bool   // running in private namespaces, so all loopback traffic is ours
	scale     float64
	limit     time.Duration
	runs      int
	runsSet   bool // whether -runs was given
	tools     []tool
	workloads []string // selected workloads; empty means the default set
	data      map[string]*data
	results   []result // from completed runs
	completed []completedRun
	patience  time.Duration // time budget per scenario for tools not in referenceTools
	out       io.Writer     // progress and the final table
	jsonl     io.Writer     // nil without -json
	seq       int

	imageSize int64
	restoreFS func() error // undoes enterImage
}

// errTimeLimit is the cancellation cause when a workload exceeds -limit.
var errTimeLimit = errors.New("over the limit")

// wants reports whether a workload is selected.
func (b *bench) wants(name string) bool {
	return len(b.workloads) == 0 || slices.Contains(b.workloads, name)
}

// runAll runs every scenario that has a selected workload.
func (b *bench) runAll(ctx context.Context) error {
	for _, sc := range scenarios() {
		notRequested := sc.onRequest && len(b.workloads) == 0
		if notRequested || !slices.ContainsFunc(sc.workloads, b.wants) {
			continue
		}
		if sc.prepare != nil {
			if err := sc.prepare(b); err != nil {
				fmt.Fprintf(b.out, "# skipping %s: %v\n", sc.name, err)
				continue
			}
		}
		if err := b.runScenario(ctx, sc); err != nil {
			return err
		}
		if sc.after != nil {
			if err := sc.after(b); err != nil {
				return err
			}
		}
	}
	return nil
}

// runScenario runs sc with every tool, interleaving their runs.
func (b *bench) runScenario(ctx context.Context, sc scenario) error {
	runs := b.runs
	onceByDefault := sc.onRequest && !b.runsSet
	if sc.selfRepeating || onceByDefault {
		runs = 1
	}
	for r := range runs {
		for _, t := range b.tools {
			if !sc.supports(t) || !b.shouldRun(sc, t, r+1) {
				continue
			}
			start := time.Now()
			fmt.Fprintf(b.out, "# %s %s run %d %s\n", start.Format(time.TimeOnly), sc.name, r+1, t.name())
			results, err := b.runOnce(ctx, sc, t, r+1)
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			if err != nil {
				fmt.Fprintf(b.out, "# %s: %v\n", t.name(), err)
			}
			b.finish(completedRun{sc.name, t.name(), r + 1, time.Since(start).Seconds()}, results)
		}
	}
	return nil
}

// runOnce runs sc with one tool in a fresh directory.
func (b *bench) runOnce(ctx context.Context, sc scenario, t tool, n int) (results []result, err error) {
	b.seq++
	r := &runner{b: b, tool: t.name(), n: n, quietMax: quietMax, dir: filepath.Join(b.fs, fmt.Sprintf("run%d", b.seq))}
	defer func() {
		err = errors.Join(err, os.RemoveAll(r.dir), syncFS(b.fs))
		if b.isolated {
			err = errors.Join(err, trim(b.fs))
		}
	}()
	if err := os.MkdirAll(r.dir, 0o755); err != nil {
		return nil, err
	}
	if sc.standalone != nil {
		err = sc.standalone(ctx, r)
	} else {
		err = b.withSession(ctx, sc, t, r)
	}
	if err != nil && ctx.Err() == nil {
		r.fail(sc, err)
	}
	return r.results, err
}

func (b *bench) withSession(ctx context.Context, sc scenario, t tool, r *runner) (err error) {
	sub := filepath.Join(r.dir, "nodes")
	if err := os.MkdirAll(sub, 0o755); err != nil {
		return err
	}
	starting, cancel := context.WithTimeoutCause(ctx, b.limit, errTimeLimit)
	defer cancel()
	var s session
	switch {
	case sc.start != nil:
		s, err = sc.start(starting, b, sub)
	case sc.hardware != nil:
		s, err = t.(pairStarter).startPair(starting, b, sub, *sc.hardware)
	default:
		s, err = t.start(starting, b, sub, cmp.Or(sc.nodes, 2))
	}
	if s != nil {
		defer func() { err = errors.Join(err, s.close()) }()
	}
	if err != nil {
		return fmt.Errorf("start: %w", err)
	}
	r.s = s
	for _, step := range sc.steps {
		if err := step(ctx, r); err != nil {
			return err
		}
	}
	return nil
}

// runner performs one run of one scenario with one tool.
type runner struct {
	b        *bench
	s        session
	tool     string
	n        int
	dir      string
	quietMax time.Duration // limit of waitQuiet
	measured []string      // workloads that have results
	results  []result
}

// add records a result.
func (r *runner) add(workload, metric, unit string, v float64) {
	r.measured = append(r.measured, workload)
	r.record(result{Workload: workload, Metric: metric, Unit: unit, Tool: r.tool, Run: r.n, Value: v})
}

// addFailure records why a metric could not be measured.
func (r *runner) addFailure(workload, metric, unit string, err error) {
	note := err.Error()
	if errors.Is(err, errTimeLimit) {
		note = fmt.Sprintf("over the limit of %s", r.b.limit)
	}
	r.measured = append(r.measured, workload)
	r.record(result{Workload: workload, Metric: metric, Unit: unit, Tool: r.tool, Run: r.n, Note: note})
}

// fail records err for each of the scenario's workloads that has no result yet.
func (r *runner) fail(sc scenario, err error) {
	for _, w := range sc.workloads {
		_, isDaemon := r.s.(restarter)
		cannotIdle := w == "W6" && !isDaemon
		if slices.Contains(r.measured, w) || errors.Is(err, errNotApplicable) || cannotIdle {
			continue
		}
		unit := "s"
		if sc.failureMetric == "changes" {
			unit = "1/s"
		}
		r.addFailure(w, sc.metric(), unit, err)
	}
}

func (r *runner) record(f result) {
	if !r.b.wants(f.Workload) {
		return
	}
	r.results = append(r.results, f)
	value := formatValue(f.Value) + " " + f.Unit
	if f.Note != "" {
		value = f.Note
	}
	fmt.Fprintf(r.b.out, "#   %-4s %-36s %s\n", f.Workload, f.Metric, value)
}

// writeJSON appends v to the -json file, if there is one.
func (b *bench) writeJSON(v any) {
	if b.jsonl == nil {
		return
	}
	if line, err := json.Marshal(v); err == nil {
		fmt.Fprintln(b.jsonl, string(line))
	}
}
