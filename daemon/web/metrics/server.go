// Package metrics serves Prometheus metrics and a health check over HTTP.
//
// Each request reads the node's status, so nothing is collected between scrapes. The endpoints
// have no authentication and must never reveal a file path or an error message.
package metrics

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"golang.org/x/sync/singleflight"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/connlimit"
)

const (
	// statusTimeout is shorter than Prometheus's default scrape timeout, so that a node that is
	// stuck is still reported.
	statusTimeout = 5 * time.Second
	// clientTimeout limits slow and idle clients.
	clientTimeout = 10 * time.Second
	// maxConnections keeps clients from using up the file descriptors that syncing needs.
	maxConnections = 32
)

// Serve serves /metrics and /healthz on l until ctx is done, and then closes l. It returns an
// error only if l fails.
func Serve(ctx context.Context, l net.Listener, node *api.Client, log *slog.Logger) error {
	var requests singleflight.Group
	status := func() *api.Status {
		st, err, _ := requests.Do("", func() (any, error) {
			ctx, cancel := context.WithTimeout(ctx, statusTimeout)
			defer cancel()
			st, err := api.OpStatus.Call(ctx, node, api.StatusRequest{Background: true})
			return &st, err
		})
		if err != nil {
			log.Debug("cannot read the status for metrics", "error", err)
			return nil
		}
		return st.(*api.Status)
	}
	errorLog := slog.NewLogLogger(log.Handler(), slog.LevelDebug)
	registry := prometheus.NewRegistry()
	registry.MustRegister(collector{status}, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))

	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{ErrorLog: errorLog, ErrorHandling: promhttp.ContinueOnError}))
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Cache-Control", "no-store")
		if h := health(status()); h != healthy {
			http.Error(w, h, http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintln(w, healthy)
	})
	connections := connlimit.New(maxConnections, maxConnections)
	server := &http.Server{
		Handler: mux, ErrorLog: errorLog, ConnContext: connections.Accept, ConnState: connections.Track,
		ReadTimeout: clientTimeout, WriteTimeout: clientTimeout, MaxHeaderBytes: 16 << 10,
	}
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()
	if err := server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve metrics: %w", err)
	}
	return nil
}

const healthy = "ok"

// health returns the body of /healthz. st is nil if the node did not answer.
func health(st *api.Status) string {
	switch {
	case st == nil:
		return "unavailable"
	case st.Cluster.Halted:
		return "halted"
	case st.Cluster.Removed:
		return "removed"
	case st.Cluster.Superseded != "":
		return "superseded"
	case !st.Cluster.HasQuorum:
		return "no_quorum"
	case slices.ContainsFunc(st.Folders, func(f api.FolderStatus) bool { return f.State == api.StateHalted }):
		return "folder_halted"
	}
	return healthy
}
