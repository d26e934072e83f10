// Package s3test runs SeaweedFS, a real S3 server, for tests and benchmarks. Its program, weed,
// must be on PATH.
package s3test

import (
	"context"
	"crypto/rand"
	"fmt"
	mathrand "math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// Bucket is the name of the empty bucket with which every server starts.
const Bucket = "lockstep"

// grpcOffset is the distance from a SeaweedFS service's HTTP port to its gRPC port.
const grpcOffset = 10000

var services = []string{"s3", "master", "volume", "filer"}

// Server is one SeaweedFS process. It rejects requests that are not signed with its keys.
// Kill and Restart must not be called concurrently.
type Server struct {
	Endpoint             string // http://127.0.0.1:PORT
	AccessKey, SecretKey string
	Client               *minio.Client // for inspecting and damaging objects
	Process              *os.Process

	dir    string
	port   int // the first of one port per service
	exited chan struct{}
}

// New starts a server that is killed when the test ends. It skips the test outside the extended suite.
// If weed is not installed, it also skips the test, or fails it if LOCKSTEP_REQUIRE_S3 is set.
func New(t testing.TB) *Server {
	t.Helper()
	testutil.SkipUnlessExtended(t)
	if _, err := exec.LookPath("weed"); err != nil && os.Getenv("LOCKSTEP_REQUIRE_S3") == "" {
		t.Skip("needs an S3 server; install SeaweedFS so that weed is on PATH")
	}
	s, err := Start(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Kill)
	return s
}

// Start starts a server that stores its data in dir, and waits until it accepts uploads, which
// takes about three seconds. SeaweedFS then delays further uploads until it has run for 15 seconds,
// so a benchmark must upload something first. The caller must call Kill.
func Start(dir string) (*Server, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	port, err := freePorts()
	if err != nil {
		return nil, err
	}
	s := &Server{Endpoint: "http://" + address(port), AccessKey: rand.Text(), SecretKey: rand.Text(), dir: dir, port: port}
	s.Client, err = minio.New(address(port), &minio.Options{
		Creds: credentials.NewStaticV4(s.AccessKey, s.SecretKey, ""), Region: "us-east-1", MaxRetries: 1,
	})
	if err != nil {
		return nil, err
	}
	if err := s.Restart(); err != nil {
		return nil, err
	}
	return s, nil
}

// URL returns s3://BUCKET/prefix.
func (s *Server) URL(prefix string) string { return "s3://" + Bucket + "/" + prefix }

// Env returns the server's credentials as AWS environment variables, in the form KEY=VALUE.
func (s *Server) Env() []string {
	return []string{"AWS_ACCESS_KEY_ID=" + s.AccessKey, "AWS_SECRET_ACCESS_KEY=" + s.SecretKey}
}

// Kill kills the server, if it is running, and waits for it to exit.
func (s *Server) Kill() {
	if s.Process == nil {
		return
	}
	_ = s.Process.Kill()
	<-s.exited
	s.Process = nil
	// SeaweedFS creates these regardless of TMPDIR.
	for i, name := range services {
		_ = os.Remove(fmt.Sprintf("/tmp/seaweedfs-%s-%d.sock", name, s.port+i))
		_ = os.Remove(fmt.Sprintf("/tmp/seaweedfs-%s-grpc-%d.sock", name, s.port+i+grpcOffset))
	}
}

// Restart kills the server and starts it with the same address and data.
func (s *Server) Restart() error {
	s.Kill()
	log, err := os.Create(filepath.Join(s.dir, "weed.log"))
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := exec.Command("weed", "-logtostderr", "server", "-dir=.", "-ip=127.0.0.1", "-s3", "-s3.port.iceberg=0",
		"-master.peers=none", "-master.telemetry=false", "-volume.max=100", "-volume.minFreeSpace=0")
	for i, name := range services {
		cmd.Args = append(cmd.Args, fmt.Sprintf("-%s.port=%d", name, s.port+i))
	}
	cmd.Dir = s.dir
	cmd.Stdout = log
	cmd.Stderr = log
	cmd.Env = append(s.Env(), "HOME="+s.dir, "WEED_MASTER_VOLUME_GROWTH_COPY_1=1")
	exitWithParent(cmd)

	started, exited := make(chan error), make(chan struct{})
	go func() {
		defer close(exited)
		runtime.LockOSThread() // the parent in exitWithParent is this thread
		defer runtime.UnlockOSThread()
		started <- cmd.Start()
		_ = cmd.Wait()
	}()
	if err := <-started; err != nil {
		return fmt.Errorf("start SeaweedFS: %w", err)
	}
	s.Process = cmd.Process
	s.exited = exited

	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	for err := s.probe(ctx); err != nil; err = s.probe(ctx) {
		select {
		case <-time.After(50 * time.Millisecond):
			continue
		case <-exited:
		case <-ctx.Done():
		}
		s.Kill()
		output, _ := os.ReadFile(log.Name())
		return fmt.Errorf("start SeaweedFS: %w\n%s", err, output)
	}
	return nil
}

// probe creates the bucket if necessary and checks that it accepts an object.
func (s *Server) probe(ctx context.Context) error {
	exists, err := s.Client.BucketExists(ctx, Bucket)
	if err == nil && !exists {
		err = s.Client.MakeBucket(ctx, Bucket, minio.MakeBucketOptions{})
	}
	if err != nil {
		return err
	}
	if _, err := s.Client.PutObject(ctx, Bucket, "probe", strings.NewReader("x"), 1, minio.PutObjectOptions{}); err != nil {
		return err
	}
	return s.Client.RemoveObject(ctx, Bucket, "probe", minio.RemoveObjectOptions{})
}

func address(port int) string { return fmt.Sprintf("127.0.0.1:%d", port) }

// freePorts finds unused ports for all services. They are below the ephemeral range, so that no
// outgoing connection takes one while the server is down.
func freePorts() (first int, err error) {
	for range 100 {
		first, err = 10000+mathrand.IntN(grpcOffset-len(services)), nil
		for i := 0; i < 2*len(services) && err == nil; i++ {
			var l net.Listener
			if l, err = net.Listen("tcp", address(first+i/2+i%2*grpcOffset)); err == nil {
				err = l.Close()
			}
		}
		if err == nil {
			return first, nil
		}
	}
	return 0, fmt.Errorf("find free ports: %w", err)
}
