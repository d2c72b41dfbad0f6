package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// record prints an outcome. A file serializes its writes, so lines do not mix.
func record(worker, operation string, err error) {
	line := struct{ Worker, Operation, Result, Message string }{Worker: worker, Operation: operation, Result: classify(err)}
	if err != nil {
		line.Message = err.Error()
	}
	if err := json.NewEncoder(os.Stdout).Encode(line); err != nil {
		fmt.Fprintln(os.Stderr, "crawler:", err)
		os.Exit(1)
	}
}

// classify returns "ok", the API's error code, or a name for an error that the client itself raised.
func classify(err error) string {
	var api *client.APIError
	switch {
	case err == nil:
		return "ok"
	case errors.As(err, &api) && api.Code != "":
		return api.Code
	case errors.Is(err, client.ErrNoMatch):
		return "no_match"
	case errors.Is(err, client.ErrUnknownLease):
		return "unknown_lease"
	case errors.Is(err, client.ErrEpochChanged):
		return "epoch_changed"
	// The first release does not export this error, and later ones word it differently.
	case strings.Contains(err.Error(), "no answer from the server"), strings.Contains(err.Error(), "no response from the server"):
		return "no_response"
	}
	return "other"
}

// retries is a log handler that records the errors after which the client tries again, which its
// caller never sees.
type retries struct{}

func (retries) Enabled(context.Context, slog.Level) bool { return true }
func (r retries) WithAttrs([]slog.Attr) slog.Handler     { return r }
func (r retries) WithGroup(string) slog.Handler          { return r }

func (retries) Handle(_ context.Context, line slog.Record) error {
	for attr := range line.Attrs {
		if err, ok := attr.Value.Any().(error); ok && line.Message == "trying again" {
			record("client", "retry", err)
		}
	}
	return nil
}
