package ui

import (
	"net/http"
	"testing"
)

func TestSignOutEndsTheOwnersTokenAndTickets(t *testing.T) {
	s := startOnNetwork(t, t.TempDir())
	token := s.signIn(s.code)
	download, err := sign(s.auth.signer(), "", "data")
	must(t, err)
	if response, _ := s.send("https", "sign-out", "{}"); response.StatusCode != http.StatusUnauthorized || !s.accepts(token) {
		t.Errorf("signing out without the token gets status %d", response.StatusCode)
	}
	response, next := s.send("https", "sign-out", "{}", "Authorization", "Bearer "+token)
	if response.StatusCode != http.StatusOK || next != "" {
		t.Errorf("signing out gets status %d, and the token %q", response.StatusCode, next)
	}
	if s.accepts(token) {
		t.Error("the token still works")
	}
	if _, ok := verify[string](s.auth.signer(), download); ok {
		t.Error("a download link still works")
	}
}
