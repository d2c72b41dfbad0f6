package aws

import (
	"fmt"
	"slices"

	awssdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
)

// ipv6Count overrides a subnet that assigns IPv6 addresses, with which some sites would see another
// address than the reported exit. EC2 documents the override only for CreateNetworkInterface, so
// List also looks for such addresses.
func ipv6Count(subnet types.Subnet) *int32 {
	if awssdk.ToBool(subnet.AssignIpv6AddressOnCreation) {
		return new(int32(0))
	}
	return nil
}

func hasIPv6(i types.Instance) bool {
	return slices.ContainsFunc(i.NetworkInterfaces, func(n types.InstanceNetworkInterface) bool {
		return len(n.Ipv6Addresses) > 0
	})
}

// noteIPv6 records the Proxies whose instances have an IPv6 address.
func (d *driver) noteIPv6(proxies []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.withIPv6 = proxies
}

// Warning implements cloudvm.Warner.
func (d *driver) Warning() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.withIPv6) == 0 {
		return ""
	}
	return fmt.Sprintf("the instance of Proxy %s has an IPv6 address (%d in all), so some sites see another address than status.exitAddress; "+
		"turn off the subnet's automatic IPv6 addresses and replace the instances", slices.Min(d.withIPv6),
		len(d.withIPv6))
}
