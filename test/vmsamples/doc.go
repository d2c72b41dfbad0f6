// Package vmsamples tests the cloud-init template in config/cloud-init. It runs the template's script,
// and then its Squid configuration and nftables rules with the real programs, in network namespaces
// that are connected only to each other. Those tests need root and run in make test-full.
package vmsamples
