package gcpemulator

import (
	"cloud.google.com/go/compute/apiv1/computepb"
	"google.golang.org/protobuf/proto"
)

// Network is a VPC network.
type Network struct {
	Name string
	// Subnetworks has the name of a subnetwork by region. If it is nil, the network is in auto
	// mode, and every region has a subnetwork with the network's name.
	Subnetworks map[string]string
}

// SetNetworks replaces the networks of a project. Initially, a project has the auto-mode network
// "default".
func (e *Emulator) SetNetworks(project string, networks ...Network) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.projects[project].networks = networks
}

func (n Network) subnetworkIn(region string) string {
	if n.Subnetworks == nil {
		return n.Name
	}
	return n.Subnetworks[region]
}

// getNetwork serves https://cloud.google.com/compute/docs/reference/rest/v1/networks/get
func getNetwork(c *call) (proto.Message, error) {
	for _, n := range c.project.networks {
		if n.Name == c.resource {
			return &computepb.Network{Kind: new("compute#network"), Name: &n.Name, AutoCreateSubnetworks: new(n.Subnetworks == nil)}, nil
		}
	}
	return nil, errNotFound(c.project.path("global", "networks", c.resource))
}

// getSubnetwork serves https://cloud.google.com/compute/docs/reference/rest/v1/subnetworks/get
func getSubnetwork(c *call) (proto.Message, error) {
	for _, n := range c.project.networks {
		if n.subnetworkIn(c.region) == c.resource {
			network := c.project.link("global", "networks", n.Name)
			return &computepb.Subnetwork{Kind: new("compute#subnetwork"), Name: &c.resource, Network: &network}, nil
		}
	}
	return nil, errNotFound(c.project.path("regions", c.region, "subnetworks", c.resource))
}
