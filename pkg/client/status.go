package client

import (
	"context"
	"time"
)

// Status is the state of the operator.
type Status struct {
	// LeaseStore is nil if the operator keeps leases only in memory.
	LeaseStore *LeaseStoreStatus `json:"leaseStore,omitempty"`
	// Gateways is nil if the installation has no gateways.
	Gateways *GatewayStatus `json:"gateways,omitempty"`
	// LeadingSince is when the operator started or took over as the leader, on the server's clock.
	// Usage covers no earlier traffic.
	LeadingSince time.Time `json:"leadingSince,omitzero"`
	// CutOffSince is since when the leader is cut off from the Kubernetes API server, on the
	// server's clock, or the zero time if it is not. Meanwhile it changes no instance. With Valkey
	// or --lease-startup-hold, proxies with a limit on concurrent leases are then neither leased
	// nor renewed.
	CutOffSince time.Time `json:"cutOffSince,omitzero"`
	// WithoutPools reports that the installation cannot have pools or providers, as with epx serve.
	WithoutPools bool `json:"withoutPools,omitzero"`
	// ClockAheadSeconds is how far the leader's clock is ahead of the Kubernetes API server's. It is
	// negative if the leader is behind, and 0 if the clocks differ by at most 30 seconds.
	ClockAheadSeconds int64 `json:"clockAheadSeconds,omitzero"`
}

// UnreadableKind is a kind of object that the operator cannot read from the Kubernetes API server.
type UnreadableKind struct {
	// Kind is Proxy, ProxyPool, Secret, Site or Budget.
	Kind string `json:"kind"`
	// Since is when the objects were last known to be current, on the server's clock.
	Since time.Time `json:"since"`
	// Effect says what does not happen meanwhile.
	Effect string `json:"effect"`
	// Error is the last error. It is empty unless the token has the observer permission.
	Error string `json:"error,omitempty"`
}

// UnreadableKinds returns the kinds of object that the leader may not read, or has not been able to
// read for ten seconds. It blocks, and retries transient failures for 10 s. The error is *APIError,
// ErrBadAnswer or the context's error.
func (c *Client) UnreadableKinds(ctx context.Context) ([]UnreadableKind, error) {
	// This is no field of Status, because programs may compare values of that type.
	var status struct {
		Unreadable []UnreadableKind `json:"unreadable"`
	}
	if err := c.get(ctx, "/v1/status", &status); err != nil {
		return nil, err
	}
	return status.Unreadable, nil
}

// GatewayStatus says whether the gateways are alive.
type GatewayStatus struct {
	// Connected counts the gateways that have reported in the last ten seconds, and have not stopped.
	Connected int `json:"connected"`
	// Missing reports that the leader has heard from no gateway for 20 seconds. Unlike a count of
	// zero, it does not result from a quick restart or a change of leader.
	Missing bool `json:"missing"`
}

// LeaseStoreStatus is the state of the operator's --lease-store.
type LeaseStoreStatus struct {
	// Available is false while the operator cannot load or write the store. Proxies with a limit on
	// concurrent leases are then neither leased nor renewed.
	Available bool `json:"available"`
	// LostAt is when the operator found the store damaged or empty, or the zero time.
	LostAt time.Time `json:"lostAt,omitzero"`
	// EvictionPolicy is Valkey's maxmemory-policy when the operator loaded the store. It is empty
	// if that is noeviction, or if the server does not say.
	EvictionPolicy string `json:"evictionPolicy,omitempty"`
}

// Status returns the state of the operator. It blocks, and retries transient failures for 10 s. The
// error is *APIError, ErrBadAnswer or the context's error.
func (c *Client) Status(ctx context.Context) (Status, error) {
	var s Status
	err := c.get(ctx, "/v1/status", &s)
	return s, err
}

// BlockedGroup says that a site rejects requests from every exit address in a group of proxies.
type BlockedGroup struct {
	Namespace string `json:"namespace"`
	// Group is pool/NAME, source/NAME or proxy/NAME.
	Group string `json:"group"`
	// Target is one host of the site.
	Target string `json:"target"`
	// NextTrialAt is when a request may try the group again, on the server's clock.
	NextTrialAt time.Time `json:"nextTrialAt"`
	// NeverServed reports that Target is among the hosts that a never_served finding stands for.
	// See SiteFinding.
	NeverServed bool `json:"neverServed,omitempty"`
	// ByVendor reports that the group's vendor does not allow the site, which has rejected nothing.
	ByVendor bool `json:"byVendor,omitempty"`
}

// BlockedGroups returns at most 1,000 blocked groups, sorted by target. Blocks that only other
// principals have run into are included only if the token has the observer permission. It blocks,
// and retries transient failures for 10 s. The error is *APIError, ErrBadAnswer or the context's
// error.
func (c *Client) BlockedGroups(ctx context.Context) ([]BlockedGroup, error) {
	var status struct {
		BlockedGroups []BlockedGroup `json:"blockedGroups"`
	}
	if err := c.get(ctx, "/v1/status", &status); err != nil {
		return nil, err
	}
	return status.BlockedGroups, nil
}
