package portmap

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"time"
)

// searchTimeout is twice the delay that a search allows the router.
const searchTimeout = 2 * time.Second

const gatewayDevice = "urn:schemas-upnp-org:device:InternetGatewayDevice:"

var ssdpGroup = netip.MustParseAddrPort("239.255.255.250:1900")

// searchGateway returns the URL of the gateway's UPnP description. It does not use the search of
// goupnp, which stores the answers of every device and fetches whatever URLs they name.
func searchGateway(ctx context.Context, way route) (*url.URL, error) {
	c, err := net.ListenUDP("udp4", net.UDPAddrFromAddrPort(netip.AddrPortFrom(way.local, 0)))
	if err != nil {
		return nil, fmt.Errorf("open a socket to search for the router: %w", err)
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()

	// Some routers answer only multicast, and some firewalls admit only the answer to unicast.
	for _, to := range []netip.AddrPort{netip.AddrPortFrom(way.gateway, ssdpGroup.Port()), ssdpGroup} {
		for _, version := range []string{"1", "2"} {
			search := fmt.Sprintf("M-SEARCH * HTTP/1.1\r\nHOST: %s\r\nMAN: \"ssdp:discover\"\r\nMX: 1\r\nST: %s\r\n\r\n", ssdpGroup, gatewayDevice+version)
			_, _ = c.WriteToUDPAddrPort([]byte(search), to) // another may get through
		}
	}
	packet := make([]byte, 2048)
	for {
		n, from, err := c.ReadFromUDPAddrPort(packet)
		if err != nil {
			return nil, fmt.Errorf("search for a UPnP router: %w", err)
		}
		if from.Addr().Unmap() != way.gateway {
			continue
		}
		if location, err := parseSearchAnswer(packet[:n], way.gateway); err == nil {
			return location, nil
		}
	}
}

// parseSearchAnswer returns the location in an SSDP answer, which must be on the gateway.
func parseSearchAnswer(packet []byte, gateway netip.Addr) (*url.URL, error) {
	answer, err := http.ReadResponse(bufio.NewReader(bytes.NewReader(packet)), nil)
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK || !strings.HasPrefix(answer.Header.Get("ST"), gatewayDevice) {
		return nil, errors.New("the answer is not from an internet gateway")
	}
	location, err := answer.Location()
	if err != nil {
		return nil, err
	}
	if !isOnGateway(location, gateway) {
		return nil, errOtherHost
	}
	return location, nil
}
