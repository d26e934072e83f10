package ui

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"testing"
)

func TestStrangersCannotOccupyThePage(t *testing.T) {
	s, err := Listen(Options{Listen: "127.0.0.1:0", Log: slog.New(slog.DiscardHandler)})
	must(t, err)
	go s.Run(t.Context())
	for range maxConnections {
		conn, err := net.Dial("tcp", s.addr.String())
		must(t, err)
		defer conn.Close()
	}
	ctx, cancel := context.WithTimeout(t.Context(), clientTimeout/2) // before the strangers time out
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, "GET", "http://"+s.addr.String()+"/", nil)
	must(t, err)
	response, err := http.DefaultClient.Do(r)
	must(t, err)
	response.Body.Close()
}
