package api

import (
	"encoding/json"
	"errors"
	"fmt"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
)

func TestDriveCodesReachClients(t *testing.T) {
	plain := reason.Errorf(reason.DriveNoSpace(""), "the disk is full")
	for err, want := range map[error]reason.Code{
		plain:                         reason.DriveNoSpace.Code(),
		fmt.Errorf("save: %w", plain): reason.DriveNoSpace.Code(),
		errors.New("another failure"): "",
	} {
		sent, failure := json.Marshal(AsError(err))
		if failure != nil {
			t.Fatal(failure)
		}
		received := new(Error)
		if failure := json.Unmarshal(sent, received); failure != nil {
			t.Fatal(failure)
		}
		if got := DriveCode(received); got != want {
			t.Errorf("%v: got %q, want %q", err, got, want)
		}
	}
}
