package backend

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/binary"
	"encoding/pem"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pkg/sftp"
	"golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/agent"

	"github.com/lockstep-sync/lockstep/internal/test/sshtest"
	"github.com/lockstep-sync/lockstep/internal/test/textforms"
)

func newSFTPFixture(t *testing.T, server *sshtest.Server) *fixture {
	t.Setenv("HOME", server.Home)
	t.Setenv("SSH_AUTH_SOCK", "")
	name := rand.Text()
	return newFixture(t, Options{Location: Location{URL: server.URL(name)}}, filepath.Join(server.Dir, name))
}

func TestSFTP(t *testing.T) {
	server := sshtest.New(t)
	create := func(t *testing.T) *fixture { return newSFTPFixture(t, server) }
	conformance.run(t, create)
	unplugging.run(t, create)
}

func TestSFTPReconnects(t *testing.T) {
	server := sshtest.New(t)
	f := newSFTPFixture(t, server)
	data := f.put("packs/a", 100)
	server.Disconnect()
	f.checkObject("packs/a", data)

	calls := 0
	f.opts.Throttle = func(context.Context, int) error {
		if calls++; calls == 10 {
			server.Disconnect()
		}
		return nil
	}
	f.opts.Location.URL = strings.Replace(f.opts.Location.URL, server.Dir, "/~", 1)
	f.store = f.open(f.opts)
	f.is(f.store.Put(t.Context(), "packs/a", make([]byte, 1<<20)), ErrUnreachable)
	f.checkObject("packs/a", data)
	f.checkObject("packs/a", f.put("packs/a", 1<<20))
	f.checkFiles("*/*"+partSuffix, 0)
}

func TestSFTPLogin(t *testing.T) {
	server := sshtest.New(t)
	f := newSFTPFixture(t, server)
	login := func(s SSH) error {
		f.opts.SSH = s
		return f.open(f.opts).Clean(t.Context())
	}
	keyFile, hostsFile := server.Home+"/.ssh/id_ed25519", server.Home+"/.ssh/known_hosts"
	text, err := os.ReadFile(keyFile)
	f.must(err)
	key, err := ssh.ParseRawPrivateKey(text)
	f.must(err)
	f.must(os.Rename(keyFile, keyFile+".moved"))
	f.is(login(SSH{}), ErrLogin)
	f.is(login(SSH{KeyFile: server.Dir + "/host_ecdsa"}), ErrLogin)
	for _, saved := range textforms.Readable(string(text)) {
		f.must(os.WriteFile(keyFile+".moved", saved, 0o600))
		f.must(login(SSH{KeyFile: keyFile + ".moved"}))
	}

	t.Log("a key with a passphrase works only through an agent")
	locked, err := ssh.MarshalPrivateKeyWithPassphrase(key, "", []byte("secret"))
	f.must(err)
	f.must(os.WriteFile(keyFile, pem.EncodeToMemory(locked), 0o600))
	if err := login(SSH{}); !errors.Is(err, ErrLogin) || !strings.Contains(err.Error(), "passphrase") {
		t.Errorf("got %v, want an error about the passphrase", err)
	}
	keyring := agent.NewKeyring()
	f.must(keyring.Add(agent.AddedKey{PrivateKey: key}))
	socket, err := net.Listen("unix", server.Dir+"/agent")
	f.must(err)
	defer socket.Close()
	go func() {
		if conn, err := socket.Accept(); err == nil {
			agent.ServeAgent(keyring, conn)
			conn.Close()
		}
	}()
	f.must(login(SSH{Agent: socket.Addr().String()}))

	t.Log("the host key must be known")
	known, err := os.ReadFile(hostsFile)
	f.must(err)
	otherKey, err := os.ReadFile(server.Dir + "/authorized_keys")
	f.must(err)
	host, _, _ := strings.Cut(string(known), " ")
	for hosts, want := range map[string]error{
		"":                            ErrHostUnknown,
		host + " " + string(otherKey): ErrHostChanged,
		string(known) + "@revoked " + string(known): ErrHostChanged,
	} {
		f.must(os.WriteFile(hostsFile, []byte(hosts), 0o600))
		f.is(login(SSH{KeyFile: keyFile + ".moved"}), want)
	}
	f.must(os.Remove(hostsFile))
	f.is(login(SSH{KeyFile: keyFile + ".moved"}), ErrHostUnknown)

	t.Log("a confirmed fingerprint stands in for the known hosts, but does not overrule them")
	unknown, ok := errors.AsType[*UnknownHostError](SSH{}.TryLogin(t.Context(), server.URL("backup")))
	if !ok {
		t.Fatal("the error does not have the server's fingerprint")
	}
	confirmed := SSH{KeyFile: keyFile + ".moved", HostKey: unknown.Fingerprint}
	f.must(login(confirmed))
	f.is(login(SSH{KeyFile: confirmed.KeyFile, HostKey: "SHA256:another"}), ErrHostChanged)
	f.must(os.WriteFile(hostsFile, []byte(host+" "+string(otherKey)), 0o600))
	f.is(login(confirmed), ErrHostChanged)
}

func TestSFTPSilentServer(t *testing.T) {
	t.Setenv("HOME", t.TempDir())
	t.Setenv("SSH_AUTH_SOCK", "")
	f := &fixture{T: t}
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	f.must(err)
	defer silent.Close()
	url := "sftp://me@" + silent.Addr().String() + "/backup"
	f.store = f.open(Options{Location: Location{URL: url}, StallTimeout: 10 * time.Millisecond})
	f.checkAllFail(t.Context(), ErrUnreachable)
}

func TestSFTPRepliesAreLimited(t *testing.T) {
	names := []byte{0, 0, 0, 9, packetName, 0, 0, 0, 1, 0, 0, 1, 0} // It announces 256.
	for replies, want := range map[string]error{
		string(names): errConnectionLost,
		string(bytes.Repeat(names, maxNames/256+1)): errReplyTooLarge,
		"\xff\xff\xff\xff\x67":                      errReplyTooLarge,
	} {
		tcp, _ := net.Pipe()
		stream := &sftpStream{tcp: tcp, replies: bufio.NewReader(strings.NewReader(replies))}
		if _, err := io.Copy(io.Discard, stream); !errors.Is(err, want) {
			t.Errorf("after %d bytes: got %v, want %v", len(replies), err, want)
		}
	}
}

func TestSFTPListingMemoryIsLimited(t *testing.T) {
	number := func(n uint32) string { return string(binary.BigEndian.AppendUint32(nil, n)) }
	text := func(n int) string { return number(uint32(n)) + strings.Repeat("x", n) }
	attributes := strings.Repeat("\x00", 28) // size, owners, mode and times
	extensions := number(400) + strings.Repeat(text(0), 800)
	for name, c := range map[string]struct {
		entry string
		count int
		want  error
	}{
		"packs":      {text(32) + text(88) + number(15) + attributes, maxNames, errConnectionLost},
		"long names": {text(150) + text(0) + number(0), 150_000, errReplyTooLarge},
		"extensions": {text(1) + text(0) + number(1<<31|15) + attributes + extensions, 2000, errReplyTooLarge},
	} {
		perPacket := min(20, 4000/len(c.entry))
		body := "\x68" + number(1) + number(uint32(perPacket)) + strings.Repeat(c.entry, perPacket)
		replies := strings.Repeat(number(uint32(len(body)))+body, c.count/perPacket)
		tcp, _ := net.Pipe()
		stream := &sftpStream{tcp: tcp, timeout: time.Hour, replies: bufio.NewReader(strings.NewReader(replies))}
		if _, err := io.Copy(io.Discard, stream); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}

func TestSFTPDeadIdleConnectionIsNoStall(t *testing.T) {
	f := &fixture{T: t}
	store := f.open(Options{Location: Location{URL: "sftp://me@127.0.0.1:1/backup"}})
	server := store.(*fileStore).volume.(*sftpServer)
	dead := hostileConn(f, 0, "")
	dead.stream.requests = io.Discard
	dead.stream.timeout = time.Millisecond
	server.idle <- dead
	err := store.Clean(t.Context())
	if _, dialed := errors.AsType[*net.OpError](err); !dialed || server.stalls.Load() != 0 {
		t.Errorf("got %v and %d stalls, want an attempt to connect again", err, server.stalls.Load())
	}
}

func TestParseSFTP(t *testing.T) {
	for text, want := range map[string]sftpURL{
		"sftp://me@Host/a/b/":      {"me", "host:22", "/a/b"},
		"sftp://me@[::1]:2222/~/a": {"me", "[::1]:2222", "a"},
		"sftp://me@host/~":         {"me", "host:22", "."},
		"sftp://me:secret@host/a":  {},
		"sftp://host/a":            {},
		"sftp://me@host":           {},
		"sftp://me@host:backup":    {},
		"sftp://me@host/a#b":       {},
	} {
		got, err := parseSFTP(text)
		if got != want || (err != nil) != (want == sftpURL{}) {
			t.Errorf("%s: got %+v, %v", text, got, err)
		}
	}
}

func FuzzParseSFTP(f *testing.F) {
	f.Add("sftp://me@[::1]:2222/~/a")
	f.Fuzz(func(t *testing.T, text string) {
		u, err := parseSFTP(text)
		incomplete := u.user == "" || u.address == "" || u.dir == ""
		if err == nil && incomplete {
			t.Errorf("%q was accepted as %+v", text, u)
		}
	})
}

// hostileConn returns a connection to a server that answers requests of one type with the given type and body.
// Otherwise it pretends that everything is a file of 1 MiB.
func hostileConn(f *fixture, request byte, reply string) *sftpConn {
	const (
		initialize, open, fstat, opendir, stat = 1, 3, 8, 11, 17
		handle                                 = "\x66\x00\x00\x00\x01h"
		attributes                             = "\x69\x00\x00\x00\x01\x00\x00\x00\x00\x00\x10\x00\x00"
	)
	replies := map[byte]string{initialize: "\x02", open: handle, opendir: handle, fstat: attributes, stat: attributes}
	replies[request] = reply
	near, far := net.Pipe()
	go func() {
		var length uint32
		for binary.Read(far, binary.BigEndian, &length) == nil {
			packet := make([]byte, length)
			io.ReadFull(far, packet)
			answer := cmp.Or(replies[packet[0]], statusOK)
			answer = answer[:1] + string(packet[1:5]) + answer[1:] // the request's ID, or the version
			far.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(answer))), answer...))
		}
	}()
	stream := &sftpStream{tcp: near, timeout: time.Minute, requests: near, replies: bufio.NewReader(near)}
	client, err := sftp.NewClientPipe(stream, stream)
	f.must(err)
	f.Cleanup(func() { client.Close() })
	return &sftpConn{Client: client, stream: stream, upload: Options{}.upload}
}

const statusOK = "\x65\x00\x00\x00\x00"

func TestSFTPHostileServer(t *testing.T) {
	f := &fixture{T: t}
	connect := func(request byte, reply string) Backend {
		f.store = f.open(Options{Location: Location{URL: "sftp://me@127.0.0.1:1/backup"}})
		f.store.(*fileStore).volume.(*sftpServer).idle <- hostileConn(f, request, reply)
		return f.store
	}
	for _, openOrStat := range []byte{3, 8} {
		_, err := connect(openOrStat, statusOK).Get(t.Context(), "a", 0, 0)
		f.is(err, ErrUnreachable)
		f.is(err, errReplyInvalid)
	}

	const write = 6
	f.is(connect(write, statusOK).Put(t.Context(), "a", []byte("dropped")), errNotStored)
	const fstat, size17MiB = 8, "\x69\x00\x00\x00\x01\x00\x00\x00\x00\x01\x10\x00\x00"
	_, err := connect(fstat, size17MiB).Get(t.Context(), "a", 0, 0)
	f.is(err, ErrCorrupt)

	t.Log("no reply causes a panic, even in a concurrent transfer")
	const huge = "\xff\xff\xff\xff"
	replies := []string{statusOK, "\x65", "\x66" + huge, "\x67", "\x67" + huge, "\x68\x00\x00\x00\x01", "\x69" + huge}
	for request := byte(3); request <= 18; request++ {
		for _, reply := range replies {
			connect(request, reply).Get(t.Context(), "a", 0, 100_000)
			connect(request, reply).Put(t.Context(), "packs/a", make([]byte, 100_000))
			connect(request, reply).List(t.Context(), "packs/")
			connect(request, reply).Delete(t.Context(), "a")
		}
	}
}

func TestSFTPTellsSlowFromStuck(t *testing.T) {
	const packetStatus = 101
	for _, c := range []struct {
		kind      byte
		perSecond int
		stuck     bool
	}{
		{packetName, 0, true}, {packetData, 0, true}, {packetData, 1, true},
		{packetName, 1000, false}, {packetData, 1000, false}, {packetStatus, 0, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			packet := make([]byte, listHeader+c.perSecond)
			binary.BigEndian.PutUint32(packet, uint32(len(packet)-4))
			packet[4] = c.kind
			near, far := net.Pipe()
			stream := &sftpStream{tcp: near, timeout: time.Minute, replies: bufio.NewReader(near)}
			stream.begin()
			done := make(chan error)
			go func() {
				_, err := io.Copy(io.Discard, stream)
				done <- err
			}()
			for range 300 {
				far.Write(packet)
				time.Sleep(time.Second)
			}
			far.Close()
			if err := <-done; errors.Is(err, ErrStalled) != c.stuck {
				t.Errorf("%+v: got %v", c, err)
			}
		})
	}
}
