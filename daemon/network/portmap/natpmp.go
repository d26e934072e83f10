package portmap

import (
	"context"
	"fmt"
	"net/netip"
	"time"

	natpmp "github.com/jackpal/go-nat-pmp"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
)

// natpmpTimeout allows for three transmissions. It is short because a request cannot be canceled.
const natpmpTimeout = 1500 * time.Millisecond

// Result codes of RFC 6886.
const (
	natpmpBadVersion     = 1
	natpmpNetworkFailure = 3
)

// natpmpRouter speaks NAT-PMP.
type natpmpRouter struct {
	client   *natpmp.Client
	internal int
}

// findNATPMP returns the gateway as a router for the internal port. The protocol has no discovery.
func findNATPMP(_ context.Context, way route, internal uint16) (router, error) {
	return &natpmpRouter{client: natpmp.NewClientWithTimeout(way.gateway.AsSlice(), natpmpTimeout), internal: int(internal)}, nil
}

func (*natpmpRouter) protocol() string { return api.ProtocolNATPMP }

func (r *natpmpRouter) externalIP(ctx context.Context) (netip.Addr, error) {
	if err := ctx.Err(); err != nil {
		return netip.Addr{}, err
	}
	answer, err := r.client.GetExternalAddress()
	if err != nil {
		return netip.Addr{}, natpmpError(err)
	}
	return netip.AddrFrom4(answer.ExternalIPAddress), nil
}

func (r *natpmpRouter) add(ctx context.Context, port uint16) (uint16, time.Duration, error) {
	if err := ctx.Err(); err != nil {
		return 0, 0, err
	}
	answer, err := r.client.AddPortMappingWithDuration("tcp", r.internal, int(port), leaseTime)
	if err != nil {
		return 0, 0, natpmpError(err)
	}
	return answer.MappedExternalPort, time.Duration(answer.PortMappingLifetimeInSeconds) * time.Second, nil
}

func (r *natpmpRouter) remove(context.Context, uint16) error {
	if _, err := r.client.AddPortMapping("tcp", r.internal, 0, 0); err != nil {
		return natpmpError(err)
	}
	return nil
}

// natpmpError classifies an error of the library, which reports result codes only as text.
func natpmpError(err error) error {
	var code uint16
	if _, scanErr := fmt.Sscanf(err.Error(), "Non-zero result code %d", &code); scanErr != nil || code == natpmpBadVersion {
		return fmt.Errorf("send a NAT-PMP request: %w", err)
	}
	if code == natpmpNetworkFailure {
		return failure(reason.RouterNotPublic.Code(), "")
	}
	return failure(reason.RouterRefused.Code(), fmt.Sprintf("NAT-PMP error %d", code))
}
