package client

import (
	"context"
	"time"
)

// Status is the state of the operator.
type Status struct {
	// LeaseStore is nil if the operator keeps leases only in memory.
	LeaseStore *LeaseStoreStatus `json:"leaseStore"`
}

// LeaseStoreStatus is the state of the operator's --lease-store.
type LeaseStoreStatus struct {
	// Available is false while the operator cannot load or write the store. Capped proxies are then neither leased nor renewed.
	Available bool `json:"available"`
	// LostAt is when the operator found the store damaged or empty, or the zero time.
	LostAt time.Time `json:"lostAt"`
}

// Status returns the state of the operator. It blocks for the request and its retries (10 s). Errors: ErrNotFound if the operator is
// too old, *APIError, ErrBadAnswer, ctx's.
func (c *Client) Status(ctx context.Context) (Status, error) {
	var s Status
	err := c.get(ctx, "/v1/status", &s)
	return s, err
}
