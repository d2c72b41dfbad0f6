package aws

import (
	"context"
	"maps"
	"slices"

	awssdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
)

// SyncFirewall keeps the inbound rules of one security group. A new group allows all outbound traffic.
func (d *driver) SyncFirewall(ctx context.Context, want cloudvm.Rules) (string, error) {
	group, err := d.group(ctx, want)
	if err != nil {
		return "", err
	}

	missing, surplus := difference(want, group.IpPermissions)
	// Revoking comes first, so that a group at its limit of rules can still be changed.
	if len(surplus) > 0 {
		_, err = send(ctx, d, "RevokeSecurityGroupIngress", d.client.revoke, &ec2.RevokeSecurityGroupIngressInput{
			GroupId:       group.GroupId,
			IpPermissions: surplus,
		})
	}

	if err == nil && len(missing) > 0 {
		_, err = send(ctx, d, "AuthorizeSecurityGroupIngress", d.client.authorize,
			&ec2.AuthorizeSecurityGroupIngressInput{GroupId: group.GroupId, IpPermissions: missing})
	}
	return awssdk.ToString(group.GroupId), err
}

// group reads or creates the group in the VPC of the subnets.
func (d *driver) group(ctx context.Context, want cloudvm.Rules) (group types.SecurityGroup, err error) {
	subnet, err := d.subnet(ctx, slices.Min(slices.Collect(maps.Keys(d.config.Subnets))))
	if err != nil {
		return group, err
	}

	found, err := send(ctx, d, "DescribeSecurityGroups", d.client.groups, &ec2.DescribeSecurityGroupsInput{
		Filters: []types.Filter{filter("group-name", want.Name), filter("vpc-id", awssdk.ToString(subnet.VpcId))},
	})
	if err != nil {
		return group, err
	}
	if len(found.SecurityGroups) > 0 {
		if group = found.SecurityGroups[0]; labelsOf(group.Tags)[cloudvm.LabelFirewall] != want.Name {
			err = want.Foreign()
		}
		return group, err
	}

	created, err := send(ctx, d, "CreateSecurityGroup", d.client.createGroup, &ec2.CreateSecurityGroupInput{
		GroupName: &want.Name, VpcId: subnet.VpcId, Description: new("Managed by egress-proxies-operator"),
		TagSpecifications: d.tags(map[string]string{cloudvm.LabelFirewall: want.Name}, types.ResourceTypeSecurityGroup),
	})
	if err != nil {
		return group, err
	}
	return types.SecurityGroup{GroupId: created.GroupId}, nil
}

// difference returns the permissions to add and to remove.
func difference(want cloudvm.Rules, have []types.IpPermission) (missing, surplus []types.IpPermission) {
	type rule struct {
		port   int32
		source string
	}

	lacking := map[rule]bool{}
	for _, port := range want.Ports {
		for _, source := range want.Sources {
			lacking[rule{port, source.String()}] = true
		}
	}

	for _, p := range have {
		if port := awssdk.ToInt32(p.FromPort); awssdk.ToString(p.IpProtocol) == "tcp" &&
			port == awssdk.ToInt32(p.ToPort) {
			p.IpRanges = slices.DeleteFunc(p.IpRanges, func(r types.IpRange) bool {
				key := rule{port, awssdk.ToString(r.CidrIp)}
				wanted := lacking[key]
				delete(lacking, key)
				return wanted
			})
		}

		// The SDK would send an empty list as a parameter without a value.
		p.IpRanges, p.Ipv6Ranges = append([]types.IpRange(nil),
			p.IpRanges...), append([]types.Ipv6Range(nil), p.Ipv6Ranges...)
		p.PrefixListIds, p.UserIdGroupPairs = append([]types.PrefixListId(nil),
			p.PrefixListIds...), append([]types.UserIdGroupPair(nil), p.UserIdGroupPairs...)
		if len(p.IpRanges)+len(p.Ipv6Ranges)+len(p.PrefixListIds)+len(p.UserIdGroupPairs) > 0 {
			surplus = append(surplus, p)
		}
	}

	for _, port := range want.Ports {
		p := types.IpPermission{IpProtocol: new("tcp"), FromPort: &port, ToPort: &port}
		for _, source := range want.Sources {
			if lacking[rule{port, source.String()}] {
				p.IpRanges = append(p.IpRanges, types.IpRange{CidrIp: new(source.String())})
			}
		}

		if len(p.IpRanges) > 0 {
			missing = append(missing, p)
		}
	}
	return missing, surplus
}
