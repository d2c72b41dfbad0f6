package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
)

// showLeases starts epx serve, and calls its API like a crawler that connects to its proxies directly.
func showLeases(ctx context.Context, w workspace) error {
	stop, err := startServer(ctx, w)
	if err != nil {
		return err
	}
	defer stop()

	variables, err := w.command(ctx, "env -o json").Output()
	if err != nil {
		return fmt.Errorf("epx env: %w", err)
	}
	var api leaseAPI
	if err := json.Unmarshal(variables, &api); err != nil {
		return err
	}

	first, err := api.lease(ctx)
	if err != nil {
		return err
	}

	if _, err := api.post(ctx, "/v1/leases/"+first.LeaseID+"/report", `{"result":"banned"}`); err != nil {
		return err
	}

	second, err := api.lease(ctx)
	if err != nil {
		return err
	}
	if second.Proxy == first.Proxy {
		return errors.New("the banned proxy was leased again")
	}
	return w.show(ctx, "get cooldowns")
}

// startServer blocks until epx serve is ready. It does not use --detach, so that Ctrl-C reaches the
// server too.
func startServer(ctx context.Context, w workspace) (stop func(), err error) {
	const (
		args      = "serve --proxies list.txt " + mockFlags
		freePorts = "--listen 127.0.0.1:0 --api-listen 127.0.0.1:0"
	)
	fmt.Printf("$ epx %s \\\n    %s >/dev/null 2>&1 &\n", args, freePorts)

	ctx, cancel := context.WithCancel(ctx)
	cmd := w.command(ctx, args+" "+freePorts)
	stop = func() {
		cancel()
		_ = cmd.Wait() // The error only reports the cancellation.
	}

	var stderr strings.Builder
	cmd.Stderr = &stderr
	stdout, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err == nil {
		// The server prints its addresses when it is ready.
		_, err = stdout.Read(make([]byte, 1))
	}
	if err != nil {
		stop()
		return nil, fmt.Errorf("epx serve has not started: %w\n%s", err, &stderr)
	}
	return stop, nil
}

// leaseAPI sends plain HTTP instead of using pkg/client, so that it prints exactly what it sends.
type leaseAPI struct {
	URL   string `json:"EGRESS_API"`
	Token string `json:"DISCOVERY_TOKEN"`
}

type lease struct {
	LeaseID    string
	TTLSeconds int
	Proxy      struct{ Name, URL string }
}

func (a leaseAPI) lease(ctx context.Context) (l lease, err error) {
	response, err := a.post(ctx, "/v1/leases", `{"target":"`+siteHost+`","waitSeconds":30}`)
	if err != nil {
		return l, err
	}
	if err := json.Unmarshal(response, &l); err != nil {
		return l, err
	}
	fmt.Printf("  leased %s (%s) for %d seconds\n", l.Proxy.Name, l.Proxy.URL, l.TTLSeconds)
	return l, nil
}

// post prints a request and its status, and returns the body of a successful response.
func (a leaseAPI) post(ctx context.Context, path, body string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, a.URL+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Authorization", "Bearer "+a.Token)

	direct := &http.Transport{DisableKeepAlives: true}
	resp, err := direct.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close() //nolint:errcheck // reading has reported any error

	fmt.Println("POST", path, body, "->", resp.Status)
	response, err := io.ReadAll(resp.Body)
	if resp.StatusCode >= http.StatusMultipleChoices {
		return nil, fmt.Errorf("POST %s: %s", path, response)
	}
	return response, err
}
