package api

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"reflect"

	"github.com/lockstep-sync/lockstep/daemon/api/wire"
)

func unmarshal(raw []byte, v any) error {
	if err := json.Unmarshal(raw, v); err != nil {
		return fmt.Errorf("decode daemon response: %w", err)
	}
	return nil
}

func receiveStream(resp *http.Response, call *Call) error {
	op := call.Op
	err := readStream(resp.Body, func(raw json.RawMessage) error {
		item := reflect.New(op.Item).Interface()
		if err := unmarshal(raw, item); err != nil {
			return err
		}
		if err := call.Emit(item); err != nil {
			return err
		}
		if op.HoldAfter != nil && op.HoldAfter(item) {
			return errLastItem
		}
		return nil
	}, call.Result)
	if errors.Is(err, errLastItem) {
		return nil
	}
	return err
}

// readStream calls item for each element of a streamed list and decodes the final result into
// end.
func readStream(r io.Reader, item func(json.RawMessage) error, end any) error {
	sc := bufio.NewScanner(r)
	sc.Buffer(make([]byte, 64<<10), maxLine)
	for sc.Scan() {
		var l wire.Line[Error]
		if err := unmarshal(sc.Bytes(), &l); err != nil {
			return err
		}
		switch {
		case l.Error != nil:
			return l.Error
		case l.End != nil:
			return unmarshal(l.End, end)
		case l.Item != nil:
			if err := item(l.Item); err != nil {
				return err
			}
		default:
			return errors.New("decode daemon response: empty line")
		}
	}
	if err := sc.Err(); err != nil {
		return fmt.Errorf("%w: %w", errTruncated, err)
	}
	return errTruncated
}

func receiveCat(resp *http.Response, call *Call) error {
	var info CatInfo
	if err := unmarshal([]byte(resp.Header.Get(wire.CatInfoHeader)), &info); err != nil {
		return err
	}
	n, err := io.Copy(call.Start(&info), resp.Body)
	if err != nil && !errors.Is(err, io.ErrUnexpectedEOF) {
		return err
	}
	switch trailer := resp.Trailer.Get(wire.CatResultTrailer); {
	case err == nil && trailer == wire.CatOK && n == info.Size:
		return nil
	case err != nil || trailer == "" || trailer == wire.CatOK:
		return fmt.Errorf("%w: received %d of %d bytes", errTruncated, n, info.Size)
	default:
		failure := new(Error)
		if err := unmarshal([]byte(trailer), failure); err != nil {
			return err
		}
		return failure
	}
}
