package portmap

import (
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/huin/goupnp"
	"github.com/huin/goupnp/soap"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
)

// Limits on what a router can make this node do.
const (
	maxAnswer   = 256 << 10 // bytes
	maxHeader   = 16 << 10  // bytes
	maxServices = 4
	httpTimeout = 5 * time.Second
)

// Error codes of the WANIPConnection service.
const (
	upnpInvalidArguments = 402 // what some routers say instead of upnpOnlyPermanent
	upnpOnlyPermanent    = 725
)

// connectionServices are the types of service that map ports. They have the same actions.
var connectionServices = []string{
	"urn:schemas-upnp-org:service:WANIPConnection:2",
	"urn:schemas-upnp-org:service:WANIPConnection:1",
	"urn:schemas-upnp-org:service:WANPPPConnection:1",
}

// mappingName labels our mappings in the router's settings.
const mappingName = "Lockstep"

var errOtherHost = errors.New("the router named a URL on another host")

func isOnGateway(u *url.URL, gateway netip.Addr) bool {
	return u.Scheme == "http" && u.Hostname() == gateway.String()
}

// gatewayOnly is an http.RoundTripper that reaches only the gateway and limits its answers.
type gatewayOnly struct {
	gateway netip.Addr
	next    http.RoundTripper
}

func (g gatewayOnly) RoundTrip(r *http.Request) (*http.Response, error) {
	if !isOnGateway(r.URL, g.gateway) {
		return nil, errOtherHost
	}
	answer, err := g.next.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	answer.Body = http.MaxBytesReader(nil, answer.Body, maxAnswer)
	return answer, nil
}

// upnpRouter speaks to one connection service of a UPnP internet gateway.
type upnpRouter struct {
	client   *soap.SOAPClient
	service  string
	internal netip.AddrPort
	// added is when add last wrote a mapping, by the wall clock.
	added time.Time
	// manual means that add found a forward that the user has made. It is neither rewritten nor removed.
	manual bool
}

// findUPnP returns the gateway as a router for the internal port, if it offers UPnP.
func findUPnP(ctx context.Context, way route, internal uint16) (router, error) {
	location, err := searchGateway(ctx, way)
	if err != nil {
		return nil, err
	}
	direct := &http.Transport{DisableKeepAlives: true, DisableCompression: true, MaxResponseHeaderBytes: maxHeader} // no proxy
	return openUPnP(ctx, gatewayOnly{way.gateway, direct}, location, netip.AddrPortFrom(way.local, internal))
}

// openUPnP reads the description at location, and returns the service that is connected to the
// internet, or else the first. A DSL router often lists an unused one too.
func openUPnP(ctx context.Context, transport gatewayOnly, location *url.URL, internal netip.AddrPort) (router, error) {
	client := http.Client{Transport: transport, Timeout: httpTimeout}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, location.String(), nil)
	if err != nil {
		return nil, err
	}
	answer, err := client.Do(request)
	if err != nil {
		return nil, fmt.Errorf("fetch the router's description: %w", err)
	}
	defer answer.Body.Close()
	services, err := decodeServices(answer.Body, location)
	if err != nil {
		return nil, fmt.Errorf("read the router's description: %w", err)
	}
	var routers []*upnpRouter
	for _, s := range services {
		r := &upnpRouter{client: s.NewSOAPClient(), service: s.ServiceType, internal: internal}
		r.client.HTTPClient = client
		if ip, err := r.externalIP(ctx); err == nil && ip.IsGlobalUnicast() {
			return r, nil
		}
		routers = append(routers, r)
	}
	return routers[0], nil
}

// decodeServices returns from one to maxServices connection services of the description at location.
func decodeServices(description io.Reader, location *url.URL) ([]*goupnp.Service, error) {
	decoder := xml.NewDecoder(description)
	decoder.DefaultSpace = goupnp.DeviceXMLNamespace
	// Everything that matters is ASCII.
	decoder.CharsetReader = func(_ string, r io.Reader) (io.Reader, error) { return r, nil }
	var root goupnp.RootDevice
	if err := decoder.Decode(&root); err != nil {
		return nil, err
	}
	base := location
	if named, err := url.Parse(root.URLBaseStr); err == nil && named.Hostname() == location.Hostname() {
		base = named
	}
	root.SetURLBase(base)
	var services []*goupnp.Service
	for _, kind := range connectionServices {
		services = append(services, root.Device.FindService(kind)...)
	}
	if len(services) == 0 {
		return nil, errors.New("it has no service that maps ports")
	}
	return services[:min(len(services), maxServices)], nil
}

func (*upnpRouter) protocol() string { return api.ProtocolUPnP }

func (r *upnpRouter) externalIP(ctx context.Context) (netip.Addr, error) {
	var answer struct{ NewExternalIPAddress string }
	err := r.client.PerformActionCtx(ctx, r.service, "GetExternalIPAddress", nil, &answer)
	if err != nil && faultCode(err) == 0 {
		return netip.Addr{}, upnpError(err)
	}
	ip, _ := netip.ParseAddr(strings.TrimSpace(answer.NewExternalIPAddress))
	return ip, nil
}

// add writes only a mapping that is missing or half expired, because routers log each write, and some
// store it in flash memory.
func (r *upnpRouter) add(ctx context.Context, port uint16) (uint16, time.Duration, error) {
	exists, manual := r.forwardsHere(ctx, port)
	r.manual = manual && r.added.IsZero()
	if r.manual {
		return port, leaseTime, nil
	}
	if exists && time.Since(r.added) < leaseTime/2 {
		return port, leaseTime, nil
	}
	err := r.write(ctx, port, leaseTime)
	if code := faultCode(err); code == upnpOnlyPermanent || code == upnpInvalidArguments {
		err = r.write(ctx, port, 0)
	}
	if err != nil && !exists { // some routers refuse to overwrite a mapping even for its owner
		return 0, 0, upnpError(err)
	}
	if err == nil {
		r.added = time.Now().Round(0)
	}
	return port, leaseTime, nil
}

// mappingKey holds the arguments that identify a mapping. Their order matters to some routers.
type mappingKey struct{ NewRemoteHost, NewExternalPort, NewProtocol string }

func keyOf(port uint16) *mappingKey {
	return &mappingKey{NewExternalPort: strconv.Itoa(int(port)), NewProtocol: "TCP"}
}

// forwardsHere reports whether the router says that it forwards port to this node, and whether that is a
// permanent rule under another name than ours.
func (r *upnpRouter) forwardsHere(ctx context.Context, port uint16) (exists, manual bool) {
	var entry struct {
		NewInternalClient, NewInternalPort, NewEnabled string
		NewPortMappingDescription, NewLeaseDuration    string
	}
	if err := r.client.PerformActionCtx(ctx, r.service, "GetSpecificPortMappingEntry", keyOf(port), &entry); err != nil {
		return false, false
	}
	exists = entry.NewInternalClient+":"+entry.NewInternalPort == r.internal.String() && entry.NewEnabled != "0"
	return exists, exists && entry.NewLeaseDuration == "0" && entry.NewPortMappingDescription != mappingName
}

// write adds a mapping, which is permanent if lifetime is zero.
func (r *upnpRouter) write(ctx context.Context, port uint16, lifetime time.Duration) error {
	return r.client.PerformActionCtx(ctx, r.service, "AddPortMapping", &struct {
		NewRemoteHost, NewExternalPort, NewProtocol, NewInternalPort, NewInternalClient string
		NewEnabled, NewPortMappingDescription, NewLeaseDuration                         string
	}{
		NewExternalPort:           strconv.Itoa(int(port)),
		NewProtocol:               "TCP",
		NewInternalPort:           strconv.Itoa(int(r.internal.Port())),
		NewInternalClient:         r.internal.Addr().String(),
		NewEnabled:                "1",
		NewPortMappingDescription: mappingName,
		NewLeaseDuration:          strconv.Itoa(int(lifetime.Seconds())),
	}, nil)
}

func (r *upnpRouter) remove(ctx context.Context, port uint16) error {
	if r.manual {
		return nil
	}
	if err := r.client.PerformActionCtx(ctx, r.service, "DeletePortMapping", keyOf(port), nil); err != nil {
		return upnpError(err)
	}
	return nil
}

// faultCode returns the UPnP error code in err, or 0 if it has none.
func faultCode(err error) int {
	if fault, ok := errors.AsType[*soap.SOAPFaultError](err); ok {
		return fault.Detail.UPnPError.Errorcode
	}
	return 0
}

// upnpError classifies an error of the library, whose text may quote a whole answer.
func upnpError(err error) error {
	if code := faultCode(err); code != 0 {
		return failure(reason.RouterRefused.Code(), fmt.Sprintf("UPnP error %d", code))
	}
	return fmt.Errorf("send a UPnP request: %.200q", err.Error())
}
