package proxy

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
)

const maxResponseBytes = 64 << 10

var errNoAnswer = errors.New("no valid answer")

// connect opens a tunnel with HTTP's CONNECT method; see RFC 9110, section 9.3.6.
func connect(ctx context.Context, dialer *net.Dialer, proxy *url.URL, address string) (net.Conn, error) {
	socket, err := dialer.DialContext(ctx, "tcp", proxy.Host)
	if err != nil {
		return nil, fmt.Errorf("proxy %s: %w", proxy.Host, err)
	}
	c := socket
	if proxy.Scheme == "https" {
		c = abruptConn{tls.Client(socket, &tls.Config{ServerName: proxy.Hostname()})}
	}
	stop := context.AfterFunc(ctx, func() { _ = socket.Close() })
	err = requestTunnel(c, proxy.User, address)
	if !stop() {
		err = ctx.Err()
	}
	if err != nil {
		_ = socket.Close()
		return nil, fmt.Errorf("proxy %s: %w", proxy.Host, err)
	}
	return c, nil
}

func requestTunnel(c net.Conn, user *url.Userinfo, address string) error {
	request := &http.Request{
		Method: http.MethodConnect, URL: &url.URL{Opaque: address}, Host: address, Header: http.Header{},
	}
	if user != nil {
		password, _ := user.Password()
		credentials := base64.StdEncoding.EncodeToString([]byte(user.Username() + ":" + password))
		request.Header.Set("Proxy-Authorization", "Basic "+credentials)
	}
	if err := request.Write(c); err != nil {
		return err
	}
	// The buffer can be dropped afterwards, because a TLS server says nothing before its client has.
	buffered := bufio.NewReader(io.LimitReader(c, maxResponseBytes))
	response, err := http.ReadResponse(buffered, request) // Closing its body would drain the tunnel.
	if err != nil {
		return errNoAnswer // The cause may quote the proxy.
	}
	if response.StatusCode/100 != 2 {
		return fmt.Errorf("%d %s", response.StatusCode, http.StatusText(response.StatusCode))
	}
	return nil
}

// abruptConn closes without a TLS close_notify, which could block on a stalled proxy.
type abruptConn struct{ *tls.Conn }

// Read hides the proxy's TLS alerts, which the transport would take for a member's refusal of this node.
func (c abruptConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "remote error" {
		return n, io.ErrUnexpectedEOF
	}
	return n, err
}

func (c abruptConn) Close() error { return c.NetConn().Close() }
