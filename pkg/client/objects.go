package client

import (
	"context"
	"encoding/json"
	"iter"
	"time"
)

// Object is a Site or a Budget. Spec and Status decode into the types of the package api/v1alpha1,
// which this package does not import.
type Object struct {
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
	// CreatedAt is when a Budget began to count. It is zero for a Site, and if it is unknown.
	CreatedAt time.Time       `json:"createdAt,omitzero"`
	Spec      json.RawMessage `json:"spec"`
	Status    json.RawMessage `json:"status"`
}

// Sites returns the Sites of the namespaces that the token may use, sorted by namespace and name.
// The iterator blocks while it fetches each page, and stops after the first error: *APIError,
// ErrBadAnswer or the context's error.
func (c *Client) Sites(ctx context.Context) iter.Seq2[Object, error] {
	return entries(ctx, c, "sites", maxPageSize, nil, func(o Object) (Object, error) { return o, nil })
}

// Budgets is like Sites. It returns the Budgets that limit the token, or all if the token has the
// observer permission.
func (c *Client) Budgets(ctx context.Context) iter.Seq2[Object, error] {
	return entries(ctx, c, "budgets", maxPageSize, nil, func(o Object) (Object, error) { return o, nil })
}
