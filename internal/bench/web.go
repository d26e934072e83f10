package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
)

// webScenario returns W23, which searches and lists one large directory through the web API.
func webScenario() scenario {
	return scenario{
		name: "web", workloads: []string{"W23"}, tools: []string{"lockstep"}, nodes: 1, onRequest: true,
		steps: []func(context.Context, *runner) error{fillLargeDirectory, measureWebRequests},
	}
}

func fillLargeDirectory(ctx context.Context, r *runner) error {
	if err := os.Mkdir(r.path(0, "many"), 0o755); err != nil {
		return err
	}
	// A name with an accent takes longer to match.
	formats := []string{"IMG_%d.jpg", "Invoice %d.pdf", "Meeting notes %d.txt", "Café menu %d.pdf"}
	for i := range r.b.scaleCount(listedFiles) {
		name := fmt.Sprintf(formats[i%len(formats)], i)
		if i == 0 {
			name = "Tax return 2025.pdf"
		}
		if err := os.WriteFile(r.path(0, "many/"+name), []byte(name), 0o644); err != nil {
			return err
		}
	}
	node := r.s.(*lockstepSession).c.Nodes[0]
	_, err := api.OpWait.Call(ctx, node.Client(), api.WaitRequest{Timeout: r.b.limit})
	return err
}

func measureWebRequests(ctx context.Context, r *runner) error {
	const directory = `"target": {"folder": "` + folderName + `", "rel": "many"}, "limit": 100`
	node := r.s.(*lockstepSession).c.Nodes[0]
	for _, request := range []struct{ metric, operation, body string }{
		{"search, one match", "find", `{"query": "tax 2025"}`},
		{"search, half match", "find", `{"query": "*.pdf"}`},
		{"recent changes", "recent", `{}`},
		{"listing by name", "browse", `{` + directory + `, "sort": "name"}`},
		{"listing by time", "browse", `{` + directory + `, "sort": "time", "descending": true}`},
	} {
		// This empties the daemon's caches, but not the kernel's.
		if err := node.Stop(ctx); err != nil {
			return err
		}
		if err := node.Start(ctx); err != nil {
			return err
		}
		if err := r.waitQuiet(ctx); err != nil {
			return err
		}
		took, err := timeWebRequest(ctx, node, request.operation, request.body)
		if err != nil {
			return fmt.Errorf("%s: %w", request.metric, err)
		}
		r.add("W23", request.metric, "ms", took.Seconds()*1000)
	}
	return nil
}

// timeWebRequest fails unless the answer has items, in the order that was asked for.
func timeWebRequest(ctx context.Context, node *harness.Node, operation, body string) (time.Duration, error) {
	web, err := signIn(ctx, node)
	if err != nil {
		return 0, err
	}
	start := time.Now()
	var answer struct {
		Items    []json.RawMessage
		Unsorted bool
	}
	if err := web.post(ctx, operation, body, &answer); err != nil {
		return 0, err
	}
	if len(answer.Items) == 0 || answer.Unsorted {
		return 0, errors.New("the answer has no sorted items")
	}
	return time.Since(start), nil
}

// webClient calls a node's web API as its administrator.
type webClient struct{ address, token string }

func signIn(ctx context.Context, node *harness.Node) (webClient, error) {
	login, err := api.OpUILogin.Call(ctx, node.Client(), api.UILoginRequest{})
	return webClient{login.Address, login.Token}, err
}

func (c webClient) post(ctx context.Context, operation, body string, answer any) error {
	url := "http://" + c.address + "/api/v1/" + operation
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, strings.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+c.token)
	request.Header.Set("Content-Type", "application/json")
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		return fmt.Errorf("read the answer: %w", err)
	}
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s: %s", operation, response.Status, text)
	}
	return json.Unmarshal(text, answer)
}
