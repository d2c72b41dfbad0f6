package client

import (
	"context"
	"encoding/json"
	"time"
)

// ClusterStatus is the operator's view of its Kubernetes objects. It is empty under epx serve, and
// for a token with a selector.
type ClusterStatus struct {
	// Pools decode into ProxyPool of the package api/v1alpha1, and have only a part of their spec.
	// Their messages need the observer permission.
	Pools []json.RawMessage `json:"pools,omitempty"`
	// Providers decode into ProviderHealth. Only an observer of all namespaces gets them.
	Providers []json.RawMessage `json:"providers,omitempty"`
	// RejectedWrites has at most 100 entries, the oldest first.
	RejectedWrites []RejectedWrite `json:"rejectedWrites,omitempty"`
}

// RejectedWrite is a write of the operator that the Kubernetes API server keeps rejecting.
type RejectedWrite struct {
	// Kind, Namespace and Name identify the object. A ProviderHealth has no namespace.
	Kind      string `json:"kind"`
	Namespace string `json:"namespace,omitempty"`
	Name      string `json:"name"`
	// Since is when the write was first rejected, on the server's clock.
	Since time.Time `json:"since"`
	// Error names the write and the reason. It is empty unless the token has the observer permission.
	Error string `json:"error,omitempty"`
}

// ClusterStatus returns the pools, providers and rejected writes that the token may see. It blocks,
// and retries transient failures for 10 s. The error is *APIError, ErrBadAnswer or the context's error.
func (c *Client) ClusterStatus(ctx context.Context) (ClusterStatus, error) {
	var s ClusterStatus
	err := c.get(ctx, "/v1/status", &s)
	return s, err
}
