package gcp

import "github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"

// Visibility is the provider's own bound.
const Visibility = visibility

const maxPages = cloudvm.MaxPages

var eachPage, errEndless = cloudvm.EachPage, cloudvm.ErrEndless
