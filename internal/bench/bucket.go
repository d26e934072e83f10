package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/s3test"
)

// archiver is a session that stores its only root in a bucket.
type archiver interface {
	session
	// upload returns once the root can be restored from the bucket.
	upload(ctx context.Context) error
	// download restores the root to dir/folderName without any local state, running commands with c.
	download(ctx context.Context, c *commands, dir string) error
}

// bucketScenario uploads a dataset to a new SeaweedFS server and restores it (W14, W15).
func bucketScenario(workload, name string, get func(*bench) (*data, error)) scenario {
	return scenario{
		name: "bucket " + name, workloads: []string{workload}, tools: []string{"lockstep", "restic"}, failureMetric: "wall, upload",
		prepare: func(*bench) error {
			if reason := missingProgram("weed"); reason != "" {
				return errors.New(reason)
			}
			return nil
		},
		standalone: func(ctx context.Context, r *runner) (err error) {
			d, err := get(r.b)
			if err != nil {
				return err
			}
			server, err := s3test.Start(filepath.Join(r.dir, "s3"))
			if err != nil {
				return err
			}
			defer server.Kill()
			ctx, cancel := context.WithTimeoutCause(ctx, r.b.limit, errTimeLimit)
			defer cancel()
			start := startLockstepArchiver
			if r.tool == "restic" {
				start = startResticArchiver
			}
			s, err := start(ctx, r, server)
			if s != nil {
				defer func() { err = errors.Join(err, s.close()) }()
			}
			if err != nil {
				return err
			}
			r.s = s
			c, err := r.moveIn(ctx, d, name)
			if err != nil {
				return err
			}
			return r.roundTrip(ctx, workload, s, c)
		},
	}
}

// roundTrip measures uploading c and restoring it. It records nothing unless the restored tree is right.
func (r *runner) roundTrip(ctx context.Context, workload string, s archiver, c change) error {
	if err := errors.Join(r.waitQuiet(ctx), syncFS(r.b.fs)); err != nil {
		return err
	}
	before := r.readCounters()
	start, err := c.do()
	if err != nil {
		return err
	}
	if err := s.upload(ctx); err != nil {
		return err
	}
	uploadTime, used := time.Since(start), s.used()
	if daemon, ok := s.(restarter); ok {
		err = daemon.stop(ctx, 0)
	}
	if err := errors.Join(err, syncFS(r.b.fs)); err != nil {
		return err
	}

	var restore commands
	dir := filepath.Join(r.dir, "restored")
	start = time.Now()
	if err := errors.Join(s.download(ctx, &restore, dir), restore.sync(ctx, r.dir)); err != nil {
		return err
	}
	restoreTime := time.Since(start)
	want, err := c.want()
	if err == nil {
		_, err = verify(time.Now(), want, s.tolerance(), filepath.Join(dir, folderName))
	}
	if err != nil {
		return err
	}
	r.add(workload, "wall, upload", "s", uploadTime.Seconds())
	r.add(workload, "CPU, upload", "s", before.cpuUntil(used))
	r.addPeakRSS(workload, ", upload", used)
	r.add(workload, "wall, restore", "s", restoreTime.Seconds())
	r.add(workload, "CPU, restore", "s", restore.usage().cpu.Seconds())
	r.addPeakRSS(workload, ", restore", []usage{restore.usage()})
	return nil
}

// lockstepArchiver is one node with a remote. Its upload time includes committing the files.
type lockstepArchiver struct {
	*lockstepSession
	server *s3test.Server
	added  api.BackupAddResult
}

func startLockstepArchiver(ctx context.Context, r *runner, server *s3test.Server) (archiver, error) {
	dir := filepath.Join(r.dir, "nodes")
	if err := os.Mkdir(dir, 0o755); err != nil {
		return nil, err
	}
	c, err := harness.New(harness.Options{Binary: r.b.binary, Dir: dir, Direct: true, Env: server.Env()})
	if err != nil {
		return nil, err
	}
	s := &lockstepArchiver{lockstepSession: &lockstepSession{c: c, binary: r.b.binary}, server: server}
	if err := addNodes(ctx, c, 1); err != nil {
		return s, err
	}
	res, err := c.Nodes[0].Run(ctx, "backup", "add", "bench", server.URL("bench"), "--endpoint", server.Endpoint, "--json")
	if err := errors.Join(err, json.Unmarshal([]byte(res.Stdout), &s.added)); err != nil {
		return s, fmt.Errorf("add the remote: %w: %s", err, res.Stderr)
	}
	return s, c.Share(ctx, folderName)
}

func (s *lockstepArchiver) upload(ctx context.Context) error {
	return s.run(ctx, "", nil, s.binary, "--home", s.c.Nodes[0].Home, "wait", "--copies", "2", "--timeout", "1h")
}

func (s *lockstepArchiver) download(ctx context.Context, c *commands, dir string) error {
	return c.run(ctx, "", append(s.server.Env(), "LOCKSTEP_RECOVERY_KEY="+s.added.Key), s.binary, "--home", filepath.Join(dir, "home"),
		"backup", "recover", s.added.URL, "--endpoint", s.server.Endpoint, "--to", dir, "--listen", "127.0.0.1:0")
}

// resticArchiver uses restic's default settings.
type resticArchiver struct {
	*oneShot
	env []string
}

func startResticArchiver(ctx context.Context, r *runner, server *s3test.Server) (archiver, error) {
	p, err := newOneShot(r.dir, 1)
	if err != nil {
		return nil, err
	}
	env := append(server.Env(), "RESTIC_PASSWORD=bench", "RESTIC_CACHE_DIR="+filepath.Join(r.dir, "cache"),
		"RESTIC_REPOSITORY=s3:"+server.Endpoint+"/"+s3test.Bucket+"/bench")
	return resticArchiver{p, env}, new(commands).run(ctx, "", env, "restic", "init")
}

func (s resticArchiver) upload(ctx context.Context) error {
	return s.run(ctx, s.dirs[0], s.env, "restic", "--quiet", "backup", ".")
}

func (s resticArchiver) download(ctx context.Context, c *commands, dir string) error {
	return c.run(ctx, "", s.env, "restic", "--quiet", "--cache-dir", filepath.Join(dir, "cache"), "restore", "latest", "--target", filepath.Join(dir, folderName))
}
