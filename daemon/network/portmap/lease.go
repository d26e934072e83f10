package portmap

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/libp2p/go-netroute"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// route is this machine's way to the internet over IPv4.
type route struct {
	local   netip.Addr
	gateway netip.Addr // invalid on a point-to-point link, such as a VPN
}

// defaultRoute asks the operating system for the route. It sends no packet.
func defaultRoute() (route, error) {
	table, err := netroute.New()
	if err != nil {
		return route{}, fmt.Errorf("open the routing table: %w", err)
	}
	_, gateway, local, err := table.Route(net.IPv4(192, 0, 2, 1)) // reserved, so only a default route matches
	if err != nil {
		return route{}, fmt.Errorf("find the default route: %w", err)
	}
	var way route
	way.local, _ = netip.AddrFromSlice(local.To4())
	if !gateway.IsUnspecified() {
		way.gateway, _ = netip.AddrFromSlice(gateway.To4())
	}
	if !way.local.IsValid() {
		return route{}, errors.New("the default route has no IPv4 source address")
	}
	return way, nil
}

// A router forwards external TCP ports to the port that this node listens on. An error that is not
// a *routerError means that the router gave no usable answer.
type router interface {
	// protocol returns a value for api.PortMapping.Protocol.
	protocol() string
	// externalIP returns the router's own address, which is invalid if it reports none.
	externalIP(ctx context.Context) (netip.Addr, error)
	// add creates or renews a mapping. The router may grant another port.
	add(ctx context.Context, port uint16) (granted uint16, lifetime time.Duration, err error)
	remove(ctx context.Context, port uint16) error
}

// routerError is a failure whose cause is known.
type routerError struct{ cause *reason.Reason }

func (e *routerError) Error() string { return e.cause.String() }

// failure returns a *routerError. The user sees detail, so it must not be text from the network.
func failure(code reason.Code, detail string) error {
	return &routerError{&reason.Reason{Code: code, Detail: detail}}
}

// causeOf returns the reason to report for err.
func causeOf(err error) *reason.Reason {
	if known, ok := errors.AsType[*routerError](err); ok {
		return known.cause
	}
	return reason.RouterSilent()
}

// lease is a mapping that a router has granted.
type lease struct {
	router   router
	route    route
	external netip.AddrPort
	lifetime time.Duration
	expires  time.Time // by the wall clock, which runs during sleep
}

// newLease maps the first of ports that r accepts, unless the internet cannot reach r.
func newLease(ctx context.Context, r router, way route, ports []uint16) (*lease, error) {
	ip, err := r.externalIP(ctx)
	if err != nil {
		return nil, err
	}
	if err := checkExternalIP(ip); err != nil {
		return nil, err
	}
	var refusal error
	for _, port := range ports {
		granted, lifetime, err := r.add(ctx, port)
		if err != nil && causeOf(err).Is(reason.RouterRefused) {
			refusal = err // routers do not agree on the code for a taken port
			continue
		}
		if err != nil {
			return nil, err
		}
		if granted == 0 || lifetime <= 0 {
			return nil, failure(reason.RouterRefused.Code(), "it granted an empty mapping")
		}
		lifetime = min(lifetime, leaseTime)
		return &lease{
			router: r, route: way, external: netip.AddrPortFrom(ip, granted),
			lifetime: lifetime, expires: time.Now().Round(0).Add(lifetime),
		}, nil
	}
	return nil, refusal
}

// External ports are chosen from a range that lies below the ephemeral ports of common systems.
const (
	firstPort    = 20000
	portRange    = 12000
	derivedPorts = 4
)

// candidatePorts returns the external ports to ask for, in order. They derive from the node's ID, so
// that machines behind one router each get the same port at every start, in whatever order they start.
// The internal port comes last, for routers that cannot translate ports.
func candidatePorts(self id.Node, internal uint16) []uint16 {
	sum := sha256.Sum256([]byte(self.String()))
	var ports []uint16
	for i := range derivedPorts {
		ports = append(ports, firstPort+binary.BigEndian.Uint16(sum[2*i:])%portRange)
	}
	return append(ports, internal)
}

// preferPort returns ports with first at the front.
func preferPort(ports []uint16, first uint16) []uint16 {
	others := slices.DeleteFunc(ports, func(p uint16) bool { return p == first })
	return append([]uint16{first}, others...)
}
