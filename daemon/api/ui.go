package api

import "context"

// UILoginRequest asks for access to the web UI.
type UILoginRequest struct {
	// ResetToken replaces the token first, which signs out every browser.
	ResetToken bool `json:"reset_token,omitempty"`
}

// UILogin gives access to the web UI. Every field except Address is a secret.
type UILogin struct {
	// URL signs a browser in. It contains Token.
	URL string `json:"url"`
	// OneTimeURL is like URL, but works only once and for two minutes.
	OneTimeURL string `json:"one_time_url"`
	// Address is the HOST:PORT at which this machine reaches the server.
	Address string `json:"address"`
	// Token is the bearer token of the HTTP API.
	Token string `json:"token"`
}

// UILoginFunc answers Client.UILogin. It may be called concurrently.
type UILoginFunc func(context.Context, UILoginRequest) (UILogin, error)

// WithUI makes s answer Client.UILogin with login, and returns s. It must be called before Run.
// login is nil if the web UI is not served.
func (s *Server) WithUI(login UILoginFunc) *Server {
	if login == nil {
		login = func(context.Context, UILoginRequest) (UILogin, error) {
			return UILogin{}, Errorf(CodeFailed, "the web UI is off").
				WithHint("check ui_listen with `lockstep config`, and restart the daemon")
		}
	}
	s.mux.HandleFunc("POST /v1/ui", unary(s, login))
	return s
}

// UILogin returns the web UI's address and token. Like Stop, it is not part of Service.
func (c *Client) UILogin(ctx context.Context, r UILoginRequest) (v UILogin, err error) {
	err = c.call(ctx, "POST", "/v1/ui", r, &v, c.Timeout)
	return v, err
}
