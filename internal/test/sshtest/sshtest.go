// Package sshtest runs OpenSSH's sshd on loopback, as an SFTP server for tests.
package sshtest

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/pem"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"runtime"
	"strconv"
	"sync"
	"testing"

	"golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/knownhosts"

	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

const config = `HostKey %[1]s/host_ed25519
HostKey %[1]s/host_ecdsa
AuthorizedKeysFile %[1]s/authorized_keys
AuthenticationMethods publickey
StrictModes no
LogLevel INFO
DisableForwarding yes
Subsystem sftp internal-sftp
ForceCommand internal-sftp -d %[1]s
`

// systemUser runs sshd in place of root, for which it would need an account and a directory of its own.
// It is not "nobody", which systemd reports as locked.
const systemUser = 1

// Server starts one sshd for each connection, as inetd does.
type Server struct {
	// Home is a client's home directory, with .ssh/id_ed25519 and .ssh/known_hosts. Of the server's two
	// keys, that lists only the one that clients do not prefer.
	Home string
	// Dir is the directory in which sessions start. They may write there.
	Dir string
	// User and Address are those of the login.
	User, Address string

	t     testing.TB
	uid   int
	conns sync.Map // of *net.TCPConn
}

// New starts a server that ends with the test. It skips the test outside the extended suite. If sshd is
// not on PATH, it also skips the test, or fails it if LOCKSTEP_REQUIRE_SSHD is set.
func New(t testing.TB) *Server {
	t.Helper()
	testutil.SkipUnlessExtended(t)
	program, err := exec.LookPath("sshd")
	if err != nil && os.Getenv("LOCKSTEP_REQUIRE_SSHD") != "" {
		t.Fatal(err)
	}
	if err != nil || runtime.GOOS != "linux" {
		t.Skip("this test needs OpenSSH's sshd on Linux")
	}
	s := &Server{Home: t.TempDir(), t: t, uid: os.Getuid()}
	if s.uid == 0 {
		s.uid = systemUser
	}
	account, err := user.LookupId(strconv.Itoa(s.uid))
	s.must(err)
	s.User = account.Username
	s.Dir, err = os.MkdirTemp("/tmp", "sshd") // Another user cannot enter t.TempDir.
	s.must(err)
	t.Cleanup(func() { _ = os.RemoveAll(s.Dir) })
	s.must(os.Chown(s.Dir, s.uid, -1))
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	s.must(err)
	s.Address = listener.Addr().String()
	s.configure()

	var accepting, sessions sync.WaitGroup
	accepting.Go(func() {
		for {
			conn, err := listener.AcceptTCP()
			if err != nil {
				return
			}
			s.conns.Store(conn, nil)
			sessions.Go(func() { s.serve(program, conn) })
		}
	})
	t.Cleanup(func() {
		_ = listener.Close()
		accepting.Wait()
		s.Disconnect()
		sessions.Wait()
	})
	return s
}

// URL returns the URL of a name in Dir.
func (s *Server) URL(name string) string {
	return "sftp://" + s.User + "@" + s.Address + s.Dir + "/" + name
}

// Disconnect cuts all connections.
func (s *Server) Disconnect() {
	for conn := range s.conns.Range {
		_ = conn.(*net.TCPConn).CloseWrite()
		_ = conn.(*net.TCPConn).CloseRead()
	}
}

func (s *Server) serve(program string, conn *net.TCPConn) {
	defer s.conns.Delete(conn)
	defer conn.Close()
	socket, err := conn.File()
	if err != nil {
		s.t.Error(err)
		return
	}
	defer socket.Close()
	cmd := exec.Command(program, "-i", "-e", "-f", filepath.Join(s.Dir, "config"))
	cmd.Stdin = socket
	cmd.Stdout = socket
	cmd.Stderr = s.t.Output()
	if s.uid != os.Getuid() {
		runAs(cmd, s.uid)
	}
	if err := cmd.Start(); err != nil {
		s.t.Error(err)
		return
	}
	_ = cmd.Wait() // It fails whenever the client hangs up.
}

func (s *Server) configure() {
	_, client, err := ed25519.GenerateKey(nil)
	s.must(err)
	_, unlisted, err := ed25519.GenerateKey(nil)
	s.must(err)
	listed, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	s.must(err)
	s.must(os.Mkdir(s.Home+"/.ssh", 0o700))
	s.writeKey(s.Dir+"/host_ed25519", unlisted)
	hostKey := s.writeKey(s.Dir+"/host_ecdsa", listed)
	clientKey := s.writeKey(s.Home+"/.ssh/id_ed25519", client)
	s.write(s.Home+"/.ssh/known_hosts", []byte(knownhosts.Line([]string{s.Address}, hostKey)+"\n"))
	s.write(s.Dir+"/authorized_keys", ssh.MarshalAuthorizedKey(clientKey))
	s.write(s.Dir+"/config", fmt.Appendf(nil, config, s.Dir))
}

func (s *Server) writeKey(path string, key any) ssh.PublicKey {
	block, err := ssh.MarshalPrivateKey(key, "")
	s.must(err)
	s.write(path, pem.EncodeToMemory(block))
	signer, err := ssh.NewSignerFromKey(key)
	s.must(err)
	return signer.PublicKey()
}

func (s *Server) write(path string, data []byte) {
	s.must(os.WriteFile(path, data, 0o600))
	s.must(os.Chown(path, s.uid, -1))
}

func (s *Server) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}
