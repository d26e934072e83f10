package harness

import (
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"
)

// PartitionMode determines how a network partition appears to the nodes.
type PartitionMode int

const (
	// Stall keeps connections open but forwards nothing, like an unplugged cable. Nodes notice
	// only through timeouts. The connections resume when the partition heals.
	Stall PartitionMode = iota + 1
	// Reset closes existing and new connections immediately, as if the peer's process had
	// exited.
	Reset
)

// network manages the proxies between the nodes of a cluster.
type network struct {
	mu       sync.Mutex // guards the fields below
	changed  *sync.Cond // signalled when a partition or closed changes
	isolated map[string]PartitionMode
	between  map[[2]string]PartitionMode // pairwise partitions, keyed by pair
	wans     map[[2]string]*bottleneck   // keyed by sender and receiver
	rate     map[string]int64
	received map[string]int64 // bytes forwarded to each node
	pids     map[int]string
	links    map[*link]bool
	proxies  []*proxy
	closed   bool

	wg sync.WaitGroup // tracks proxy and link goroutines
}

func newNetwork() *network {
	n := &network{isolated: map[string]PartitionMode{}, between: map[[2]string]PartitionMode{}, rate: map[string]int64{}, received: map[string]int64{},
		pids: map[int]string{}, links: map[*link]bool{}, wans: map[[2]string]*bottleneck{}}
	n.changed = sync.NewCond(&n.mu)
	return n
}

// link is one connection through a proxy.
type link struct {
	from, to string // node names; from is empty if the client is not a node
	client   net.Conn
	server   net.Conn // nil until dialled
}

func (l *link) closeBoth() {
	l.client.Close()
	if l.server != nil {
		l.server.Close()
	}
}

// proxy accepts connections on behalf of one node.
type proxy struct {
	net  *network
	node string
	l    net.Listener

	mu     sync.Mutex // guards target
	target string
}

func (n *network) listen(node string) (*proxy, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	p := &proxy{net: n, node: node, l: l}
	n.mu.Lock()
	n.proxies = append(n.proxies, p)
	n.mu.Unlock()
	n.wg.Add(1)
	go p.serve()
	return p, nil
}

func (p *proxy) addr() string { return p.l.Addr().String() }

func (p *proxy) setTarget(addr string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.target = addr
}

func (p *proxy) serve() {
	defer p.net.wg.Done()
	for {
		c, err := p.l.Accept()
		if err != nil {
			return // closed
		}
		p.net.wg.Add(1)
		go func() {
			defer p.net.wg.Done()
			p.forward(c)
		}()
	}
}

// forward proxies one connection until it closes.
func (p *proxy) forward(client net.Conn) {
	accepted := time.Now()
	l := &link{to: p.node, client: client}
	if pid, err := p.net.pidOf(client); err == nil {
		l.from = p.net.nodeOf(pid)
	}
	if !p.net.add(l) {
		client.Close()
		return
	}
	defer p.net.remove(l)
	if out := p.net.bottleneck(l.from, l.to); out != nil { // Wait for the SYN and its acknowledgment.
		time.Sleep(time.Until(out.enqueue(0)) - time.Since(accepted))
		time.Sleep(time.Until(p.net.bottleneck(l.to, l.from).enqueue(0)))
	}
	if !p.net.waitOpen(l) { // A stalled dial blocks here until the partition heals.
		return
	}
	p.mu.Lock()
	target := p.target
	p.mu.Unlock()
	if target == "" {
		return
	}
	server, err := net.DialTimeout("tcp", target, 5*time.Second)
	if err != nil {
		return
	}
	if !p.net.setServer(l, server) {
		return
	}
	var wg sync.WaitGroup
	wg.Go(func() { p.net.pump(l, server, client, l.from, l.to) })
	wg.Go(func() { p.net.pump(l, client, server, l.to, l.from) })
	wg.Wait()
}

// pump forwards one direction of a link, including the end of the stream.
func (n *network) pump(l *link, dst, src net.Conn, from, to string) {
	if via := n.bottleneck(from, to); via != nil {
		w := newWANWriter(dst, via, l.closeBoth)
		n.copyData(l, w, src, to)
		w.close()
	} else {
		n.copyData(l, dst, src, to)
	}
	if c, ok := dst.(*net.TCPConn); ok && n.waitOpen(l) { // A partition also delays the close.
		_ = c.CloseWrite()
	}
}

// copyData copies src to dst until either fails, applying partitions and rate limits.
func (n *network) copyData(l *link, dst io.Writer, src io.Reader, to string) {
	buf := make([]byte, 64<<10)
	for {
		size := len(buf)
		rate := n.rateOf(l)
		if rate > 0 {
			size = int(min(int64(size), max(rate/50, 1))) // about 20 ms at a time
		}
		k, err := src.Read(buf[:size])
		if k > 0 {
			if !n.waitOpen(l) {
				return
			}
			n.mu.Lock()
			n.received[to] += int64(k) // Count first, so that the total includes everything the reader has seen.
			n.mu.Unlock()
			if _, err := dst.Write(buf[:k]); err != nil {
				l.closeBoth()
				return
			}
			if rate > 0 {
				time.Sleep(time.Duration(int64(k) * int64(time.Second) / rate))
			}
		}
		if err != nil {
			return
		}
	}
}

// waitOpen blocks while l is stalled and reports whether it is still open.
func (n *network) waitOpen(l *link) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	for {
		if n.closed || !n.links[l] {
			return false
		}
		switch m := max(n.isolated[l.from], n.isolated[l.to], n.between[pair(l.from, l.to)]); m {
		case Stall:
			n.changed.Wait()
		case Reset:
			return false
		default:
			return true
		}
	}
}

func (n *network) rateOf(l *link) int64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	a, b := n.rate[l.from], n.rate[l.to]
	if a == 0 || b == 0 { // Zero means unlimited.
		return max(a, b)
	}
	return min(a, b)
}

func (n *network) add(l *link) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.closed {
		return false
	}
	n.links[l] = true
	return true
}

func (n *network) setServer(l *link, server net.Conn) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.links[l] {
		server.Close()
		return false
	}
	l.server = server
	return true
}

func (n *network) remove(l *link) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.links, l)
	l.closeBoth()
}

func (n *network) partition(node string, m PartitionMode) error {
	if !canIdentifyClients {
		return fmt.Errorf("partition node %s: %w", node, ErrUnsupported)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.isolated[node] = m
	n.applyPartition(m, func(l *link) bool { return l.from == node || l.to == node })
	return nil
}

// pair returns an order-independent map key for two nodes.
func pair(a, b string) [2]string { return [2]string{min(a, b), max(a, b)} }

func (n *network) partitionBetween(a, b string, m PartitionMode) error {
	if !canIdentifyClients {
		return fmt.Errorf("partition node %s from %s: %w", a, b, ErrUnsupported)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.between[pair(a, b)] = m
	n.applyPartition(m, func(l *link) bool { return pair(l.from, l.to) == pair(a, b) })
	return nil
}

// applyPartition applies a new partition to the existing links it affects. The caller must hold
// n.mu.
func (n *network) applyPartition(m PartitionMode, affects func(*link) bool) {
	for l := range n.links {
		if m == Reset && affects(l) {
			delete(n.links, l)
			l.closeBoth()
		}
	}
	n.changed.Broadcast()
}

func (n *network) healAll() {
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.isolated)
	clear(n.between)
	n.changed.Broadcast()
}

func (n *network) heal(node string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.isolated, node)
	n.changed.Broadcast()
}

func (n *network) limit(node string, rate int64) error {
	if !canIdentifyClients {
		return fmt.Errorf("limit node %s: %w", node, ErrUnsupported)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.rate[node] = rate
	return nil
}

func (n *network) bytesReceived(node string) int64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.received[node]
}

// setPID records the process ID of a node's daemon. Zero means that it is not running.
func (n *network) setPID(node string, pid int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for p, name := range n.pids {
		if name == node {
			delete(n.pids, p)
		}
	}
	if pid != 0 {
		n.pids[pid] = node
	}
}

func (n *network) nodeOf(pid int) string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.pids[pid]
}

// pidOf returns the ID of the daemon process that owns the other end of c.
func (n *network) pidOf(c net.Conn) (int, error) {
	from, ok := c.RemoteAddr().(*net.TCPAddr)
	to, localOK := c.LocalAddr().(*net.TCPAddr)
	if !ok || !localOK {
		return 0, errors.New("not a TCP connection")
	}
	n.mu.Lock()
	pids := make([]int, 0, len(n.pids))
	for p := range n.pids {
		pids = append(pids, p)
	}
	n.mu.Unlock()
	if len(pids) == 0 { // as in WAN.Proxy, where the retries would add to the time that is measured
		return 0, errors.New("no daemon is running")
	}
	// Reading the kernel's socket table can miss an entry while the table changes. Retry,
	// because an unidentified connection would bypass partitions.
	for try := 0; ; try++ {
		pid, err := socketOwner(from.Port, to.Port, pids)
		if err == nil || try == 10 || !canIdentifyClients {
			return pid, err
		}
		time.Sleep(10 * time.Millisecond) // This also delays clients that are not daemons, such as join.
	}
}

func (n *network) close() error {
	n.mu.Lock()
	n.closed = true
	for l := range n.links {
		l.closeBoth()
	}
	for _, p := range n.proxies {
		p.l.Close()
	}
	n.changed.Broadcast()
	n.mu.Unlock()
	n.wg.Wait()
	return nil
}
