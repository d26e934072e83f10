package backend

import (
	"bufio"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"path"
	"strings"
	"sync/atomic"
	"time"

	"github.com/pkg/sftp"
)

const (
	// These limit the connections of each lane. Their sum stays below ten, which is a common limit on servers.
	quickConnections = 2
	bulkConnections  = 4
	// These limit the replies to one operation. Package sftp would otherwise collect replies without end, so a
	// hostile server could exhaust this process's memory. An operation may receive maxReplyBytes, plus bytesPerName
	// for each listed name. maxNames allows a listing of 8 TB of full packs.
	maxReplyBytes = maxRead + 1<<20
	bytesPerName  = 160
	maxNames      = 500_000
	// maxNameMemory limits the sum of nameMemory over an operation. A pack's name has 32 bytes.
	maxNameMemory = maxNames*32 + 1<<20
	// maxPacket is the size of the largest packet that package sftp accepts, with its length.
	maxPacket = 4 + 256<<10
	// minProgress is how many bytes of data or names must move within the stall timeout.
	minProgress = 16 << 10
	// listHeader is the length of an empty packet of data or names.
	listHeader = 13
	// These are SSH_FXP_DATA and SSH_FXP_NAME in draft-ietf-secsh-filexfer-02.
	packetData = 103
	packetName = 104
	// These are SSH_FX_NO_SPACE_ON_FILESYSTEM and SSH_FX_QUOTA_EXCEEDED in draft-ietf-secsh-filexfer-13.
	statusNoSpace       = 14
	statusQuotaExceeded = 15
)

var (
	errConnectionLost = errors.New("the connection was lost")
	errReplyTooLarge  = errors.New("its reply is too large")
	errReplyInvalid   = errors.New("its reply is invalid")
	errDataRefused    = errors.New("the server created the file, but did not take its data")
)

// sftpURL is a parsed sftp://USER@HOST[:PORT]/PATH.
type sftpURL struct{ user, address, dir string }

func parseSFTP(text string) (sftpURL, error) {
	// The message leaves out the URL, which may hold a password.
	invalid := errors.New("invalid SFTP URL: use sftp://USER@HOST[:PORT]/PATH without a password, " +
		"and /~/PATH for a path in the user's home directory")
	u, err := url.Parse(text)
	if err != nil || strings.ContainsAny(text, "?#") {
		return sftpURL{}, invalid
	}
	_, hasPassword := u.User.Password()
	if hasPassword || u.User.Username() == "" || u.Hostname() == "" || u.Path == "" {
		return sftpURL{}, invalid
	}
	dir := path.Clean(u.Path)
	if inHome, ok := strings.CutPrefix(dir+"/", "/~/"); ok {
		dir = path.Clean(inHome)
	}
	address := net.JoinHostPort(strings.ToLower(u.Hostname()), cmp.Or(u.Port(), "22"))
	return sftpURL{user: u.User.Username(), address: address, dir: dir}, nil
}

// sftpServer is a pool of connections. Each serves one operation at a time, because closing it is the only
// way to cancel a request.
type sftpServer struct {
	url   sftpURL
	opts  Options
	turns map[lane]chan struct{}
	idle  chan *sftpConn
	// stalls counts the operations that have ended with ErrStalled.
	stalls atomic.Int64
}

func newSFTP(o Options) (Backend, error) {
	u, err := parseSFTP(o.Location.URL)
	if err != nil {
		return nil, err
	}
	server := &sftpServer{
		url:  u,
		opts: o,
		turns: map[lane]chan struct{}{
			quick: make(chan struct{}, quickConnections),
			bulk:  make(chan struct{}, bulkConnections),
		},
		idle: make(chan *sftpConn, quickConnections+bulkConnections),
	}
	return newFileStore(server, u.dir, o.ID, ErrNoDirectory), nil
}

func (s *sftpServer) use(ctx context.Context, l lane, fn func(fileSystem) error) error {
	if err := context.Cause(ctx); err != nil {
		return err
	}
	stalls := s.stalls.Load()
	select {
	case s.turns[l] <- struct{}{}:
		defer func() { <-s.turns[l] }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if s.stalls.Load() != stalls { // One stalled while this one waited. Fail now, or the timeouts add up.
		return fmt.Errorf("%w: %w", ErrUnreachable, ErrStalled)
	}
	select {
	case c := <-s.idle:
		c.pooled = true
		// A pooled connection closes after being idle for the stall timeout. Losing it says nothing about the
		// server, so try again on a new connection.
		if err := s.run(ctx, c, fn); !errors.Is(err, errConnectionLost) {
			return err
		}
	default:
	}
	c, err := s.dial(ctx)
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if err != nil {
		return err
	}
	return s.run(ctx, c, fn)
}

// run calls fn, and then closes c or returns it to the pool.
func (s *sftpServer) run(ctx context.Context, c *sftpConn, fn func(fileSystem) error) error {
	c.stream.begin()
	stop := context.AfterFunc(ctx, func() { _ = c.stream.Close() })
	err := c.guard(fn)
	if !stop() {
		_ = c.Close()
		return context.Cause(ctx)
	}
	if c.stream.closed.Load() { // The connection broke, so fn may have acted on an incomplete reply.
		_ = c.Close()
		failure := c.stream.failure()
		// A connection can die unnoticed in the pool, as when this machine changes networks.
		diedIdle := c.pooled && c.stream.bytes.Load() == 0
		if diedIdle {
			failure = errConnectionLost
		}
		if errors.Is(failure, ErrStalled) {
			s.stalls.Add(1)
		}
		return fmt.Errorf("%w: %w", ErrUnreachable, failure)
	}
	s.idle <- c
	status, refused := errors.AsType[*sftp.StatusError](err)
	if !refused {
		return err
	}
	if errors.Is(err, ErrFull) {
		return fmt.Errorf("%w: the server refused an upload: %.200s", ErrFull, status.Error())
	}
	return fmt.Errorf("the server refused a request: %.200s", status.Error())
}

func (s *sftpServer) dial(ctx context.Context) (_ *sftpConn, err error) {
	tcp, err := (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, "tcp", s.url.address)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnreachable, err)
	}
	stream := &sftpStream{tcp: tcp, timeout: cmp.Or(s.opts.StallTimeout, stallTimeout)}
	defer context.AfterFunc(ctx, func() { _ = stream.Close() })()
	defer func() {
		if err != nil {
			_ = stream.Close()
		}
	}()
	stream.begin()
	client, err := s.opts.SSH.login(ctx, tcp, s.url)
	if err != nil {
		return nil, err
	}
	replies, requests, err := startSubsystem(client, "sftp")
	if err != nil {
		return nil, fmt.Errorf("%w: start SFTP: %.200q", ErrUnreachable, err.Error())
	}
	stream.replies = bufio.NewReaderSize(replies, maxPacket)
	stream.requests = requests
	files, err := sftp.NewClientPipe(stream, stream)
	if err != nil {
		return nil, fmt.Errorf("%w: start SFTP: %w", ErrUnreachable, err)
	}
	return &sftpConn{Client: files, stream: stream, upload: s.opts.upload}, nil
}

func (s *sftpServer) Close() {
	for len(s.idle) > 0 {
		c := <-s.idle
		_ = c.Close()
	}
}

// sftpStream carries SFTP packets. It ends the connection if the server sends too much, or makes too little
// progress. This is measured on the SFTP packets, because on the socket SSH's keepalives would look like progress.
type sftpStream struct {
	tcp      net.Conn
	timeout  time.Duration
	requests io.Writer
	replies  *bufio.Reader
	unread   int64 // bytes of the current reply

	bytes, names    atomic.Int64 // received since begin
	memory          atomic.Int64 // the sum of nameMemory since begin
	progress        atomic.Int64 // bytes since the deadline was set
	deadline        atomic.Pointer[time.Time]
	closed, invalid atomic.Bool
}

// begin starts an operation.
func (s *sftpStream) begin() {
	s.bytes.Store(0)
	s.names.Store(0)
	s.memory.Store(0)
	s.extendDeadline()
}

func (s *sftpStream) extendDeadline() {
	deadline := time.Now().Add(s.timeout)
	s.deadline.Store(&deadline)
	s.progress.Store(0)
	_ = s.tcp.SetDeadline(deadline)
}

func (s *sftpStream) overLimit() bool {
	names := s.names.Load()
	return s.bytes.Load() > maxReplyBytes+names*bytesPerName || names > maxNames || s.memory.Load() > maxNameMemory
}

// failure returns the reason why s is closed.
func (s *sftpStream) failure() error {
	if s.invalid.Load() {
		return errReplyInvalid
	}
	if s.overLimit() {
		return errReplyTooLarge
	}
	if deadline := s.deadline.Load(); deadline != nil && time.Until(*deadline) <= 0 {
		return ErrStalled
	}
	return errConnectionLost
}

func (s *sftpStream) Read(p []byte) (int, error) {
	if s.unread == 0 {
		if err := s.countReply(); err != nil {
			return 0, s.observe(err)
		}
	}
	n, err := s.replies.Read(p[:min(int64(len(p)), s.unread)])
	s.unread -= int64(n)
	return n, s.observe(err)
}

// countReply charges the next packet to the limits. A packet starts with its length (4 bytes) and type (1).
// A list of names continues with the request's ID (4) and their number (4).
func (s *sftpStream) countReply() error {
	header, err := s.replies.Peek(5)
	if err != nil {
		return err
	}
	s.unread = 4 + int64(binary.BigEndian.Uint32(header))
	s.bytes.Add(s.unread)
	// A server could send data or names in tiny pieces forever, so those extend the deadline only once they add up
	// to minProgress. Any other reply completes a request, and always extends it.
	isPiece := header[4] == packetData || header[4] == packetName
	if !isPiece || s.progress.Add(s.unread-listHeader) >= minProgress {
		s.extendDeadline()
	}
	if header[4] == packetName {
		if s.unread < listHeader || s.unread > maxPacket {
			s.invalid.Store(true)
			return errReplyInvalid
		}
		packet, err := s.replies.Peek(int(s.unread))
		if err != nil {
			return err
		}
		s.names.Add(int64(binary.BigEndian.Uint32(packet[9:])))
		s.memory.Add(nameMemory(packet[listHeader:]))
	}
	if s.overLimit() {
		return errReplyTooLarge
	}
	return nil
}

func (s *sftpStream) Write(p []byte) (int, error) {
	n, err := s.requests.Write(p)
	if err == nil && n >= minProgress { // Time spent in the upload throttle is not the server's fault.
		s.extendDeadline()
	}
	return n, s.observe(err)
}

// observe closes the stream if a transfer has failed, and returns the reason. It never returns io.EOF, which
// package sftp could take for the end of a listing, so that a cut-off listing would look complete.
func (s *sftpStream) observe(err error) error {
	if err != nil {
		_ = s.Close()
		return s.failure()
	}
	return nil
}

func (s *sftpStream) Close() error {
	s.closed.Store(true)
	return s.tcp.Close()
}

// sftpConn is the fileSystem of one connection.
type sftpConn struct {
	*sftp.Client
	stream *sftpStream
	pooled bool // whether it has been idle
	upload func(context.Context, []byte) io.ReadSeeker
}

// guard calls fn, and ends the connection if fn panics. A hostile server can cause a panic by answering "OK" in
// place of a handle or attributes, because package sftp then returns neither a result nor an error. Only this
// goroutine needs the guard, since the goroutines of package sftp check what they decode.
func (c *sftpConn) guard(fn func(fileSystem) error) (err error) {
	defer func() {
		if recover() != nil {
			c.stream.invalid.Store(true)
			err = c.stream.observe(errReplyInvalid)
		}
	}()
	return fn(c)
}

func (c *sftpConn) open(name string) (file, error) { return c.Open(name) }

func (c *sftpConn) create(ctx context.Context, name string, data []byte) error {
	f, err := c.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL)
	if err != nil {
		return err
	}
	if err := c.writeAndClose(ctx, f, data); err != nil {
		return fmt.Errorf("%w: %w", errDataRefused, err)
	}
	return nil
}

func (c *sftpConn) writeAndClose(ctx context.Context, f *sftp.File, data []byte) (err error) {
	defer func() { err = errors.Join(err, f.Close()) }()
	if _, err := f.ReadFromWithConcurrency(c.upload(ctx, data), 0); err != nil {
		return err
	}
	if _, canSync := c.HasExtension("fsync@openssh.com"); !canSync {
		return nil
	}
	return f.Sync()
}

// isFull has to guess for most servers, including OpenSSH, because version 3 of the protocol has only a general
// code for a failure. It assumes a full store if the server reports no free space, or if the server created the
// file but refused its data. The latter usually means a quota, which does not show in the free space.
func (c *sftpConn) isFull(dir string, err error) bool {
	status, refused := errors.AsType[*sftp.StatusError](err)
	if !refused {
		return false
	}
	if status.Code == statusNoSpace || status.Code == statusQuotaExceeded {
		return true
	}
	if status.FxCode() != sftp.ErrSSHFxFailure {
		return false
	}
	return errors.Is(err, errDataRefused) || c.reportsNoSpace(dir)
}

// reportsNoSpace reports whether the server says that the disk with dir has no blocks or no inodes left.
func (c *sftpConn) reportsNoSpace(dir string) bool {
	if _, canTell := c.HasExtension("statvfs@openssh.com"); !canTell {
		return false
	}
	space, err := c.StatVFS(dir)
	if err != nil {
		return false
	}
	// A total of zero means that the file system does not count them.
	lacksBlocks := space.Blocks > 0 && space.Bavail == 0
	lacksInodes := space.Files > 0 && space.Favail == 0
	return lacksBlocks || lacksInodes
}

func (c *sftpConn) replace(from, to string) error {
	if _, ok := c.HasExtension("posix-rename@openssh.com"); ok {
		return c.PosixRename(from, to)
	}
	// Without that extension, SFTP cannot rename over a file, so the file is missing for a moment. A repository
	// survives a crash at that point: the only object that it ever replaces is the owner object, and the newest
	// snapshot stands in for that.
	_ = c.Remove(to) // If the file stays, Rename fails.
	return c.Rename(from, to)
}

// syncDir does what it can. OpenSSH flushes a directory that is opened as a file, but the protocol does not
// promise that.
func (c *sftpConn) syncDir(name string) error {
	if dir, err := c.Open(name); err == nil {
		_ = dir.Sync()
		_ = dir.Close()
	}
	return nil
}
