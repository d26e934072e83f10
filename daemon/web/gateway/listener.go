package gateway

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"sync/atomic"

	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/connlimit"
)

// Listener serves an Endpoint on a port of its own. It is safe for concurrent use.
type Listener struct {
	Endpoint
	server      *Server
	socket      net.Listener // nil if the port could not be opened
	certificate *certificate // nil for plain HTTP
	url         string
	failure     atomic.Pointer[reason.Reason]
	budget      budget
}

// Listen opens the port of e. Failure says whether that has worked. The caller must call Close.
func (s *Server) Listen(e Endpoint) *Listener {
	l := &Listener{
		Endpoint: e, server: s,
		budget: budget{connections: connlimit.New(maxSpare, maxConnections), clientOf: e.clientOf},
	}
	l.budget.originOf = func(*http.Request) string { return l.url } // A proxy may hide it from the request.
	l.failure.Store(l.open())
	return l
}

func (l *Listener) open() *reason.Reason {
	address, err := net.ResolveTCPAddr("tcp", l.Listen)
	if err != nil {
		return reason.WebDAVCannotListen(err)
	}
	if refusal := l.server.opts.check(l.Endpoint, address); refusal != nil {
		return refusal
	}
	var config *tls.Config
	if l.hasCertificate() {
		l.certificate, err = openCertificate(l.CertFile, l.KeyFile, l.server.opts.Log)
		if err != nil {
			return reason.SiteUnserved(fmt.Sprintf("links and WebDAV cannot be served, because the certificate cannot be used (%s)", err)).
				WithActions(action.ServeWithCertificate().If("to name its files again"))
		}
		config = &tls.Config{
			MinVersion: tls.VersionTLS12, NextProtos: []string{ProtocolHTTP},
			GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return l.Certificate(), nil },
		}
	}
	socket, err := net.ListenTCP("tcp", address)
	if err != nil {
		return reason.WebDAVCannotListen(err)
	}
	l.url = l.baseURL(l.certificate)
	l.socket = limitedListener{Listener: socket, config: config}
	return nil
}

// Failure returns why nothing is served, or nil.
func (l *Listener) Failure() *reason.Reason { return l.failure.Load() }

// URL returns the origin that clients use, without a final slash. It is empty if l is nil or has failed.
func (l *Listener) URL() string {
	if l == nil || l.Failure() != nil {
		return ""
	}
	return l.url
}

// Certificate returns what clients get, or nil for plain HTTP.
func (l *Listener) Certificate() *tls.Certificate {
	if l.certificate == nil {
		return nil
	}
	return l.certificate.current()
}

// Close releases the port. It does nothing if l is nil.
func (l *Listener) Close() {
	if l != nil && l.socket != nil {
		_ = l.socket.Close() // Serve may have closed it
	}
}

// Serve answers clients until ctx is done and all requests have ended. It then has closed the port.
func (l *Listener) Serve(ctx context.Context) {
	log := l.server.opts.Log
	if l.socket != nil {
		log.Info("serving WebDAV and links", "address", l.socket.Addr().String(), "url", l.url)
		server := l.server.httpServer(ctx, &l.budget, l.accept)
		defer context.AfterFunc(ctx, func() { _ = server.Close() })()
		err := server.Serve(l.socket)
		if ctx.Err() == nil {
			l.failure.Store(reason.WebDAVCannotListen(err))
		}
		_ = server.Close() // it can only report that the listener is closed
		l.budget.connections.Wait()
	}
	if failure := l.Failure(); failure != nil {
		log.Error("WebDAV and links are not served", "cause", failure.Code, "detail", failure.Detail)
	}
}

// accept is for http.Server.ConnContext.
func (l *Listener) accept(ctx context.Context, conn net.Conn) context.Context {
	ctx = l.budget.connections.Accept(ctx, conn)
	if !l.admits(connlimit.PeerAt(conn.RemoteAddr().String())) {
		connlimit.Drop(ctx)
	}
	return ctx
}
