// Package clouds tests the providers aws, hetzner and digitalocean, and package cloudvm beneath
// them. The real SDKs talk to the fake cloud on a simulated clock. One test uses moto, and one uses
// a real cloud if it is given a configuration.
package clouds
