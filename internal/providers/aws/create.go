package aws

import (
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	awssdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
)

const maxUserData = 16 << 10

var (
	instanceType = regexp.MustCompile(`^[a-z0-9-]{1,32}\.[a-z0-9-]{1,32}$`)
	imageName    = regexp.MustCompile(`^(ubuntu-24\.04|ami-[0-9a-f]{8,17})$`)
)

func (d *driver) Plan(req provider.CreateRequest) (string, error) {
	at := req.Placement
	if at.Region != "" && at.Region != d.config.Region {
		return "", fmt.Errorf("placement.region %q is not the provider's region %s", at.Region, d.config.Region)
	}
	if d.config.Subnets[at.Zone] == "" {
		return "", fmt.Errorf("placement.zone %q is not one of the zones in the provider's subnets: %s",
			at.Zone, strings.Join(slices.Sorted(maps.Keys(d.config.Subnets)), ", "))
	}

	return d.scope(at.Zone) + req.Name, cmp.Or(
		cloudvm.CheckField("placement.machineType", at.MachineType, instanceType, "t4g.micro"),
		cloudvm.CheckField("placement.image", cmp.Or(at.Image, ubuntu), imageName, ubuntu+" or ami-0123456789abcdef0"),
		cloudvm.CheckUserData(req.CloudInit, maxUserData),
	)
}

func (d *driver) Prepare(
	ctx context.Context, req provider.CreateRequest, ref provider.Ref,
) (func(context.Context) error, error) {
	at := req.Placement
	subnet, err := d.subnet(ctx, at.Zone)
	if err != nil {
		return nil, err
	}

	image, err := d.image(ctx, cmp.Or(at.Image, ubuntu), at.MachineType)
	if err != nil {
		return nil, err
	}

	groups := slices.Clone(d.config.SecurityGroups)
	if id := cloudvm.FirewallID(ctx); id != "" {
		groups = append(groups, id)
	}

	in := &ec2.RunInstancesInput{
		ClientToken: new(provider.CreateToken(req.UID, ref.Attempt)), MinCount: new(int32(1)), MaxCount: new(int32(1)),
		ImageId: &image.id, InstanceType: types.InstanceType(at.MachineType), BlockDeviceMappings: image.volumes,
		NetworkInterfaces: []types.InstanceNetworkInterfaceSpecification{{
			DeviceIndex: new(int32(0)), SubnetId: subnet.SubnetId, Groups: groups,
			AssociatePublicIpAddress: new(true), DeleteOnTermination: new(true),
			Ipv6AddressCount: ipv6Count(subnet),
		}},
		// The metadata service holds the user data. IMDSv2 keeps a plain request through the proxy
		// from reading it.
		MetadataOptions: &types.InstanceMetadataOptionsRequest{
			HttpTokens:              types.HttpTokensStateRequired,
			HttpPutResponseHopLimit: new(int32(1)),
		},
	}

	if req.CloudInit != "" {
		in.UserData = new(base64.StdEncoding.EncodeToString([]byte(req.CloudInit)))
	}
	tagged := []types.ResourceType{
		types.ResourceTypeInstance, types.ResourceTypeVolume, types.ResourceTypeNetworkInterface,
	}
	if d.config.Spot {
		// A persistent request would launch another instance after this one is terminated.
		in.InstanceMarketOptions = &types.InstanceMarketOptionsRequest{MarketType: types.MarketTypeSpot,
			SpotOptions: &types.SpotMarketOptions{
				SpotInstanceType:             types.SpotInstanceTypeOneTime,
				InstanceInterruptionBehavior: types.InstanceInterruptionBehaviorTerminate,
			}}
		tagged = append(tagged, types.ResourceTypeSpotInstancesRequest)
	}

	labels := cloudvm.Labels(d.owner, req, ref)
	labels[tagInstance], labels["Name"] = req.Name, req.Name
	in.TagSpecifications = d.tags(labels, tagged...)
	return func(ctx context.Context) error {
		_, err := send(ctx, d, "RunInstances", d.client.run, in)
		// Both codes mean that an earlier request with this token was accepted.
		if code := cloudvm.Response(err).Code; code == "IdempotentParameterMismatch" ||
			code == "IdempotentInstanceTerminated" {
			return nil
		}
		return err
	}, nil
}

// tags returns labels and the configured tags for each of the resources. The order is fixed, so
// that a repeated request is equal.
func (d *driver) tags(labels map[string]string, resources ...types.ResourceType) (specs []types.TagSpecification) {
	maps.Copy(labels, d.config.Tags)
	var tags []types.Tag
	for _, key := range slices.Sorted(maps.Keys(labels)) {
		tags = append(tags, types.Tag{Key: new(key), Value: new(labels[key])})
	}

	for _, resource := range resources {
		specs = append(specs, types.TagSpecification{ResourceType: resource, Tags: tags})
	}
	return specs
}

// subnet reads the zone's subnet. One in another zone is rejected, because the instance would not
// be where its ID says.
func (d *driver) subnet(ctx context.Context, zone string) (types.Subnet, error) {
	id := d.config.Subnets[zone]
	out, err := send(ctx, d, "DescribeSubnets", d.client.subnets, &ec2.DescribeSubnetsInput{SubnetIds: []string{id}})
	if err != nil {
		return types.Subnet{}, err
	}
	if len(out.Subnets) != 1 || awssdk.ToString(out.Subnets[0].AvailabilityZone) != zone {
		return types.Subnet{}, cloudvm.Classified(provider.ErrPermanent,
			fmt.Errorf("subnets.%s: %s is not a subnet in that zone", zone, id))
	}
	return out.Subnets[0], nil
}
