package webui

import (
	"encoding/json"
	"errors"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// Huma's own errors, such as failed validation, can only be customized through this variable.
func init() {
	huma.NewError = func(status int, message string, details ...error) huma.StatusError {
		if err := errors.Join(details...); err != nil {
			message += ": " + err.Error()
		}
		return newError(status, message, "see "+apiPrefix+"openapi.json")
	}
}

// apiError is an error response. Its body is an api.Error.
type apiError struct {
	status int
	body   *api.Error
}

// newError rejects a request that did not reach the node.
func newError(status int, message, hint string) *apiError {
	return &apiError{status, &api.Error{Code: api.CodeUsage, Message: message, Hint: hint}}
}

func toAPIError(err error) *apiError {
	if e, ok := errors.AsType[*apiError](err); ok {
		return e
	}
	body := api.AsError(err)
	return &apiError{api.HTTPStatus(body.Code), body}
}

func (e *apiError) Error() string                { return e.body.Error() }
func (e *apiError) GetStatus() int               { return e.status }
func (e *apiError) MarshalJSON() ([]byte, error) { return json.Marshal(e.body) }

func (e *apiError) write(w http.ResponseWriter) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(e.status)
	_ = json.NewEncoder(w).Encode(e) // fails only if the client is gone
}
