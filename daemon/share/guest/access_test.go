package guest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
)

// Who may call an operation is a security boundary. testdata/access.txt is therefore edited by hand, so
// that a reviewer sees each change to it.
func TestAccessToOperations(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("testdata/access.txt")
	if err != nil {
		t.Fatal(err)
	}
	var pinned []string
	for line := range strings.Lines(string(text)) {
		if !strings.HasPrefix(line, "#") {
			pinned = append(pinned, strings.Join(strings.Fields(line), " "))
		}
	}
	var actual []string
	for _, op := range api.Operations() {
		web := "-"
		if op.Web {
			web = "web"
		}
		line := fmt.Sprintf("%s %s %s %s", op.Name, web, routingFields(op), guestAccess(op))
		if op.Guest == api.GuestAdapted {
			line += " (adapted)"
		}
		actual = append(actual, line)
	}
	for _, line := range actual {
		if !slices.Contains(pinned, line) {
			t.Errorf("testdata/access.txt lacks the line: %s", line)
		}
	}
	for _, line := range pinned {
		if !slices.Contains(actual, line) {
			t.Errorf("no operation has this access any more: %s", line)
		}
	}
}

func TestSettingsOfAGuest(t *testing.T) {
	t.Parallel()
	var keys []string
	for _, spec := range api.FolderSettingSpecs() {
		if isGuestSetting(spec.Key) {
			keys = append(keys, spec.Key)
		}
	}
	if !slices.Equal(keys, []string{"mode", "only"}) { // The refusal in folderSet names them.
		t.Errorf("a guest has the settings %q", keys)
	}
}

// routingFields returns the names of the fields that can send a request to a share, or "-".
func routingFields(op *api.Operation) string {
	call := api.NewCall(op)
	request := reflect.ValueOf(call.Request).Elem()
	for _, field := range reflect.VisibleFields(op.Request) {
		switch {
		case !field.IsExported():
		case field.Type == reflect.TypeFor[api.Target]():
			request.FieldByIndex(field.Index).Set(reflect.ValueOf(api.Target{Folder: field.Name}))
		case field.Type.Kind() == reflect.String && !isInTarget(op.Request, field):
			request.FieldByIndex(field.Index).SetString(field.Name)
		}
	}
	var names []string
	for _, target := range call.Targets() {
		names = append(names, target.Folder)
	}
	return cmp.Or(strings.Join(slices.Compact(names), ","), "-")
}

// isInTarget reports whether field belongs to an api.Target that request embeds.
func isInTarget(request reflect.Type, field reflect.StructField) bool {
	parent := field.Index[:len(field.Index)-1]
	return len(parent) > 0 && request.FieldByIndex(parent).Type == reflect.TypeFor[api.Target]()
}

// guestAccess tries op on the node of a share, and says who gets through to the handler of a member.
func guestAccess(op *api.Operation) string {
	forWriter := tryAsGuest(op, true, false)
	forReader := tryAsGuest(op, false, false)
	forPreview := tryAsGuest(op, false, true)
	switch {
	case errors.Is(forReader, errPerformed):
		return "readers"
	case errors.Is(forPreview, errPerformed):
		return "writers, and readers preview"
	case errors.Is(forWriter, errPerformed):
		return "writers"
	case api.DriveCode(forWriter) == reason.DriveReadOnly.Code():
		return "nobody: read-only drive"
	}
	_, action, _ := strings.Cut(forWriter.Error(), "only the owner can ")
	return "nobody: " + action
}

var errPerformed = errors.New("performed")

func tryAsGuest(op *api.Operation, mayWrite, dryRun bool) error {
	share := &ShareState{changed: make(chan struct{})}
	share.state.open = true
	share.state.Grant.Write = mayWrite
	member := api.Handlers{}
	for _, op := range api.Operations() {
		member[op] = func(context.Context, *api.Call) error { return errPerformed }
	}
	call := api.NewCall(op)
	if field := reflect.ValueOf(call.Request).Elem().FieldByName("DryRun"); field.IsValid() {
		field.SetBool(dryRun)
	}
	if wait, ok := call.Request.(*api.WaitRequest); ok {
		wait.Attempted = true // Otherwise it waits for the owner.
	}
	return API(share, member).Do(context.Background(), call)
}
