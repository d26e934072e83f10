package main

import (
	"context"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// A step is one part of a scenario.
type step = func(context.Context, *runner) error

// scenario is a sequence of workloads that share a session, so that a large tree is synced only
// once.
type scenario struct {
	name      string
	workloads []string
	tools     []string // tools that support the scenario
	nodes     int      // defaults to 2
	prepare   func(b *bench) error
	after     func(b *bench) error
	steps     []step
	// start, if set, replaces the tool's start method.
	start func(ctx context.Context, b *bench, dir string) (session, error)
	// hardware, if set, is simulated for two nodes. Each of the tools must be a pairStarter.
	hardware *hardware
	// selfRepeating means that the scenario is started once and performs all runs itself.
	selfRepeating bool
	// onRequest means that the scenario runs only if -workloads names it, and by default once.
	onRequest bool
	// standalone, if set, replaces steps and runs without a session.
	standalone func(ctx context.Context, r *runner) error
	// failureMetric is the metric under which a failure is reported. The default is "wall".
	failureMetric string
}

func (sc scenario) supports(t tool) bool { return slices.Contains(sc.tools, t.name()) }

func (sc scenario) metric() string {
	if sc.failureMetric == "" {
		return "wall"
	}
	return sc.failureMetric
}

func scenarios() []scenario {
	type steps = []func(context.Context, *runner) error
	everyone := []string{"cp", "floor", "lockstep", "rsync", "unison", "syncthing"}
	watchers := []string{"lockstep", "syncthing"}
	return []scenario{
		{name: "src", workloads: []string{"W1", "W4", "W6"}, tools: everyone,
			steps: steps{firstSync("W1", "", "src", (*bench).source), requireQuiet, latency, idle}},
		{name: "idle folders", workloads: []string{"W6b"}, tools: watchers, steps: steps{idleFolders}},
		{name: "big", workloads: []string{"W2", "W3"}, tools: everyone,
			steps: steps{firstSync("W2", "", "big", (*bench).file1GiB), insertion}},
		{name: "rename", workloads: []string{"W5"}, tools: []string{"lockstep", "rsync", "unison", "syncthing"},
			steps: steps{firstSync("", "", "before", (*bench).tree5k), rename}},
		{name: "rename many", workloads: []string{"W5b"}, tools: []string{"lockstep"}, selfRepeating: true,
			steps: steps{renameFlat(100_000)}},
		{name: "rename few", workloads: []string{"W5b"}, tools: []string{"lockstep"}, selfRepeating: true,
			steps: steps{renameFlat(100)}},
		{name: "many", workloads: []string{"W7", "W7b"}, tools: everyone,
			steps: steps{firstSync("W7b", "", "many", (*bench).tree100k), restart}},
		{name: "delete", workloads: []string{"W7c"}, tools: []string{"lockstep"}, standalone: deletion},
		{name: "busy", workloads: []string{"W4b"}, tools: []string{"lockstep"}, steps: steps{busyLatency}},
		{name: "propose", workloads: []string{"W8"}, tools: []string{"lockstep"}, selfRepeating: true, standalone: propose, failureMetric: "changes"},
		{name: "fan src", workloads: []string{"W9"}, tools: append(watchers, "cp", "floor", "rsync"), nodes: 4, failureMetric: "wall, src",
			steps: steps{fanOut("src", ", src", (*bench).source)}},
		{name: "fan 1 GiB", workloads: []string{"W9"}, tools: append(watchers, "cp", "floor", "rsync"), nodes: 4, failureMetric: "wall, 1 GiB",
			steps: steps{fanOut("big", ", 1 GiB", (*bench).file1GiB)}, after: func(b *bench) error { return b.removeDataset("big") }},
		{name: "rollback alone", workloads: []string{"W10"}, tools: []string{"cp", "floor", "lockstep", "git", "restic"}, nodes: 1,
			steps: steps{rollback("")}},
		{name: "rollback on three", workloads: []string{"W10"}, tools: []string{"lockstep"}, nodes: 3, failureMetric: "wall" + threeNodes,
			steps: steps{rollback(threeNodes)}},
		{name: "append ext4", workloads: []string{"W11b"}, failureMetric: "wall, ext4", tools: []string{"cp", "lockstep", "rsync"},
			selfRepeating: true, steps: steps{appendToLarge("W11b", ", ext4")}, after: func(b *bench) error { return b.removeDataset("large") }},
		{name: "append xfs", workloads: []string{"W11"}, failureMetric: "wall, xfs", tools: []string{"cp", "lockstep", "rsync"},
			prepare: (*bench).enterXFS, selfRepeating: true, steps: steps{appendToLarge("W11", ", xfs")}, after: (*bench).leaveImage},
		wanScenario("W12", api.RouteDirect),
		wanScenario("W12b", api.RouteRelayed),
		idleTrafficScenario("W13", 2),
		idleTrafficScenario("W13b", 12),
		bucketScenario("W14", "src", (*bench).source),
		bucketScenario("W15", "big", (*bench).file1GiB),
		millionScenario(),
		clusterScenario(),
		tentativeScenario(),
		guestScenario(),
		readersScenario(),
		mountScenario(),
		relayScenario(),
		idleRelayScenario(),
		webScenario(),
		photosScenario(), thumbnailScenario(),
		slowDiskScenario(),
		distantLinkScenario(),
		appRequestsScenario(),
		libraryScenario(),
		appUploadScenario(),
		smallSavesScenario(), smallSaveFlushesScenario(),
		galleryScenario(),
		thumbnailLoadScenario(),
		peopleScenario(),
		peopleWithBackupScenario(),
	}
}

func (b *bench) file1MiB() (*data, error) { return b.randomFile("small", 1<<20) }
func (b *bench) file1GiB() (*data, error) { return b.randomFile("big", 1<<30) }
func (b *bench) file4GiB() (*data, error) { return b.randomFile("large", 4<<30) }
func (b *bench) tree5k() (*data, error)   { return b.randomTree("thousands", 5000, 4096) }
func (b *bench) tree10k() (*data, error)  { return b.randomTree("tenthousand", 10_000, 4096) }
func (b *bench) tree100k() (*data, error) { return b.randomTree("many", 100_000, 1024) }
