package server

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/wire"
)

// download writes raw data, with its description in a header and the outcome in a trailer.
type download struct {
	w               http.ResponseWriter
	header, trailer string

	info any // nil until the data starts
	sent int64
}

func (d *download) start(info any) io.Writer {
	d.info = info
	h := d.w.Header()
	h.Set("Content-Type", wire.TypeBytes)
	h.Set(d.header, headerJSON(info))
	h.Set("Trailer", d.trailer)
	d.w.WriteHeader(http.StatusOK)
	return d
}

func (d *download) Write(p []byte) (int, error) {
	n, err := d.w.Write(p)
	d.sent += int64(n)
	return n, err
}

// failBeforeData ends a call that has returned without starting its data.
func failBeforeData(w http.ResponseWriter, call *api.Call, err error) {
	if err == nil {
		err = fmt.Errorf("%s: the service returned neither data nor an error", call.Op.Name)
	}
	fail(w, err)
}

func (s *Server) serveCat(ctx context.Context, w http.ResponseWriter, call *api.Call) {
	out := &download{w: w, header: wire.CatInfoHeader, trailer: wire.CatResultTrailer}
	call.Start = out.start
	err := s.do(ctx, call)
	if out.info == nil {
		failBeforeData(w, call, err)
		return
	}
	size := out.info.(*api.CatInfo).Size
	if err == nil && out.sent != size {
		err = fmt.Errorf("cat: the service wrote %d of %d bytes", out.sent, size)
	}
	outcome := wire.CatOK
	if err != nil {
		outcome = headerJSON(api.AsError(err))
	}
	w.Header().Set(out.trailer, outcome)
}

func headerJSON(v any) string {
	raw, _ := json.Marshal(v) // cannot fail for the types that headers carry
	return wire.ASCIIJSON(raw)
}
