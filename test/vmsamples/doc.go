// Package vmsamples runs the Squid configuration and the nftables rules of the gcp and kvm samples with the real programs, in
// network namespaces that are connected only to each other. The tests need root and run in make test-all.
package vmsamples
