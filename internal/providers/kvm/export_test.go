package kvm

import "github.com/egress-proxies/egress-proxies-operator/internal/provider"

// Visibility is how long a create call may still take effect after it has ended.
const Visibility = visibility

// NewOn returns a provider whose connections to its hosts are replaced by the seams in s.
func NewOn(opts provider.Options, s Seams) (*Provider, error) { return NewWithSeams(opts, s) }
