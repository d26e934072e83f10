package discovery

import (
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/mdns"
	"github.com/miekg/dns"
	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"
)

const (
	serviceSuffix = "._lockstep._tcp.local."
	maxLabel      = 63   // bytes in a DNS label
	maxAnswer     = 1024 // bytes read of an answer; a real one has fewer than 500
	answerTTL     = 10   // seconds; see RFC 6762, section 6.7
)

var (
	group4 = netip.MustParseAddrPort("224.0.0.251:5353")
	group6 = netip.MustParseAddrPort("[ff02::fb]:5353")
)

// lan speaks mDNS on a fixed set of endpoints. It is replaced when the network changes.
//
// Package mdns answers the queries. Its client is not safe on a hostile network: it stores every
// record that it receives, and multicasts another query for each incomplete one. So lan sends
// queries from sockets of its own.
type lan struct {
	directory *directory
	endpoints []endpoint
	port      uint16      // of the transport
	asked     atomic.Bool // set when a member's query arrives

	servers map[int]*mdns.Server // by interface index
	sockets map[endpoint]*net.UDPConn
	readers sync.WaitGroup
}

// newLAN returns a lan for the endpoints that support multicast and that the listener is bound to.
func newLAN(d *directory, endpoints []endpoint, listen netip.AddrPort) *lan {
	l := &lan{directory: d, port: listen.Port(), servers: make(map[int]*mdns.Server), sockets: make(map[endpoint]*net.UDPConn)}
	for _, e := range endpoints {
		bound := listen.Addr().IsUnspecified() || listen.Addr().Unmap() == e.prefix.Addr()
		if e.multicast && bound {
			l.endpoints = append(l.endpoints, e)
		}
	}
	return l
}

// open opens the sockets that are not open yet. The others work even if it returns an error.
func (l *lan) open() error {
	var errs []error
	for _, e := range l.endpoints {
		iface := &net.Interface{Index: e.index, Name: e.name}
		if l.servers[e.index] == nil {
			if s, err := mdns.NewServer(&mdns.Config{Zone: l, Iface: iface, Logger: log.New(io.Discard, "", 0)}); err != nil {
				errs = append(errs, fmt.Errorf("listen on %s: %w", e.name, err))
			} else {
				l.servers[e.index] = s
			}
		}
		if l.sockets[e] == nil {
			if c, err := openQuerySocket(iface, e.prefix.Addr()); err != nil {
				errs = append(errs, fmt.Errorf("open query socket on %s: %w", e.name, err))
			} else {
				l.sockets[e] = c
				l.readers.Go(func() { l.readAnswers(c) })
			}
		}
	}
	return errors.Join(errs...)
}

func openQuerySocket(iface *net.Interface, ip netip.Addr) (*net.UDPConn, error) {
	c, err := net.ListenUDP("udp", &net.UDPAddr{IP: ip.AsSlice()})
	if err != nil {
		return nil, err
	}
	if ip.Is4() {
		err = ipv4.NewPacketConn(c).SetMulticastInterface(iface)
	} else {
		err = ipv6.NewPacketConn(c).SetMulticastInterface(iface)
	}
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

func (l *lan) close() {
	for _, s := range l.servers {
		_ = s.Shutdown() // always nil
	}
	for _, c := range l.sockets {
		c.Close()
	}
	l.readers.Wait()
}

// query multicasts a beacon from every endpoint.
func (l *lan) query() error {
	errs := []error{l.open()}
	for e, c := range l.sockets {
		group := group6
		if e.prefix.Addr().Is4() {
			group = group4
		}
		packet, err := encodeQuery(l.beacon(e))
		if err == nil {
			_, err = c.WriteToUDPAddrPort(packet, group)
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

func (l *lan) beacon(e endpoint) string {
	return l.directory.issue(netip.AddrPortFrom(e.prefix.Addr(), l.port), time.Now())
}

func encodeQuery(beacon string) ([]byte, error) {
	var labels []string
	for label := range slices.Chunk([]byte(beacon), maxLabel) {
		labels = append(labels, string(label))
	}
	m := dns.Msg{Question: []dns.Question{{Name: strings.Join(labels, ".") + serviceSuffix, Qtype: dns.TypeTXT, Qclass: dns.ClassINET}}}
	return m.Pack()
}

// Records implements mdns.Zone. It is safe for concurrent use.
func (l *lan) Records(q dns.Question) []dns.RR {
	labels, ok := strings.CutSuffix(q.Name, serviceSuffix)
	if !ok || q.Qtype != dns.TypeTXT {
		return nil
	}
	from, ok := l.directory.accept(strings.ReplaceAll(labels, ".", ""), time.Now())
	if !ok {
		return nil
	}
	l.asked.Store(true)
	i := slices.IndexFunc(l.endpoints, func(e endpoint) bool { return e.prefix.Contains(from) })
	if i < 0 {
		i = slices.IndexFunc(l.endpoints, func(e endpoint) bool { return e.prefix.Addr().Is4() == from.Is4() })
	}
	if i < 0 {
		return nil
	}
	header := dns.RR_Header{Name: q.Name, Rrtype: dns.TypeTXT, Class: dns.ClassINET, Ttl: answerTTL}
	return []dns.RR{&dns.TXT{Hdr: header, Txt: []string{l.beacon(l.endpoints[i])}}}
}

// readAnswers records the beacons that arrive on c until it is closed.
func (l *lan) readAnswers(c *net.UDPConn) {
	buf := make([]byte, maxAnswer)
	for {
		switch n, err := c.Read(buf); {
		case err == nil:
			l.directory.accept(decodeAnswer(buf[:n]), time.Now())
		case errors.Is(err, net.ErrClosed):
			return
		default: // such as an oversized packet on Windows; do not spin if the error persists
			time.Sleep(10 * time.Millisecond)
		}
	}
}

// decodeAnswer returns the encoded beacon in a DNS response, or "" if there is none.
func decodeAnswer(packet []byte) string {
	var m dns.Msg
	if m.Unpack(packet) == nil && len(m.Answer) == 1 {
		if txt, ok := m.Answer[0].(*dns.TXT); ok && len(txt.Txt) == 1 {
			return txt.Txt[0]
		}
	}
	return ""
}
