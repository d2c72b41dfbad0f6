package aws

import (
	"cmp"
	"context"
	"errors"
	"slices"

	awssdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"k8s.io/apimachinery/pkg/util/uuid"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
)

// Inspect implements cloudvm.Inspector.
func (d *driver) Inspect(ctx context.Context, req provider.PreflightRequest, f *provider.Findings) {
	if !d.config.Firewall.Manage {
		d.inspectGroups(ctx, req.Port, f)
	}
	at := req.Placement
	if at == (provider.Placement{}) {
		return
	}

	f.Skip(provider.SubjectPrice,
		"EC2's API does not report prices; AWS bills the instance, its volume and its IPv4 address by the second, and at least a minute")
	dry := d.dryRunner()
	located, typed := d.inspectSubnet(ctx, at.Zone, f), d.inspectType(ctx, at.MachineType, f)
	if !typed {
		return
	}

	image, err := dry.image(ctx, cmp.Or(at.Image, ubuntu), at.MachineType)
	if err != nil {
		f.Error(provider.SubjectImage, err)
	} else {
		f.Pass(provider.SubjectImage, "%s exists", image.id)
	}

	if located {
		d.inspectOffering(ctx, at, f)
	}
	if located && err == nil {
		dry.inspectLaunch(ctx, req, f)
	}
}

// dryRunner returns a driver that builds the same launch as d and sends it as a dry run. Its cache
// of images is empty.
func (d *driver) dryRunner() *driver {
	dry := &driver{
		config: d.config,
		owner:  d.owner,
		clock:  d.clock,
		api:    d.api,
		client: d.client,
		writes: d.writes,
		images: map[[2]string]image{},
	}
	dry.client.run = func(ctx context.Context, in *ec2.RunInstancesInput, opts ...func(*ec2.Options)) (*ec2.RunInstancesOutput, error) {
		in.DryRun = new(true)
		return d.client.run(ctx, in, opts...)
	}
	return dry
}

// inspectLaunch must be called on a dryRunner.
func (d *driver) inspectLaunch(ctx context.Context, req provider.PreflightRequest, f *provider.Findings) {
	uid := string(uuid.NewUUID())
	create := provider.CreateRequest{
		Name: provider.NameFromUID(uid), UID: uid, Namespace: "default",
		ProxyName: "dry-run", Spec: "dry-run", Placement: req.Placement, Port: req.Port,
	}
	launch, err := d.Prepare(ctx, create, provider.Ref{UID: uid, Attempt: 1})
	if err == nil {
		err = cmp.Or(launch(ctx),
			errors.New("the endpoint ignored DryRun; garbage collection will delete the instance "+create.Name))
	}

	switch {
	case cloudvm.Response(err).Code == "DryRunOperation":
		f.Pass(provider.SubjectPermissions, "a dry run of the launch is allowed")
		f.Skip(provider.SubjectPermissions, "a dry run of TerminateInstances needs an instance")
	case provider.Class(err) == provider.ErrQuotaExceeded:
		f.Error(provider.SubjectQuota, err)
		return
	default:
		f.Error(provider.SubjectPermissions, err)
	}
	f.Skip(provider.SubjectQuota, "EC2's API does not report the vCPU quota; the Service Quotas console shows it")
}

func (d *driver) inspectSubnet(ctx context.Context, zone string, f *provider.Findings) bool {
	subnet, err := d.subnet(ctx, zone)
	if err != nil {
		f.Error(provider.SubjectLocation, err)
		return false
	}

	f.Pass(provider.SubjectLocation, "%s is in %s", d.config.Subnets[zone], zone)
	if free := subnet.AvailableIpAddressCount; free != nil && *free == 0 {
		f.Fail(provider.SubjectQuota, "%s has no free address", d.config.Subnets[zone])
	}
	return true
}

func (d *driver) inspectType(ctx context.Context, name string, f *provider.Findings) bool {
	in := &ec2.DescribeInstanceTypesInput{InstanceTypes: []types.InstanceType{types.InstanceType(name)}}
	out, err := send(ctx, d, "DescribeInstanceTypes", d.client.instanceTypes, in)
	switch {
	case err != nil:
		f.Error(provider.SubjectMachineType, err)
	case len(out.InstanceTypes) == 0:
		f.Fail(provider.SubjectMachineType, "there is no instance type %s in %s", name, d.config.Region)
	default:
		f.Pass(provider.SubjectMachineType, "%s exists in %s", name, d.config.Region)
		return true
	}
	return false
}

func (d *driver) inspectOffering(ctx context.Context, at provider.Placement, f *provider.Findings) {
	out, err := send(ctx, d, "DescribeInstanceTypeOfferings", d.client.offerings,
		&ec2.DescribeInstanceTypeOfferingsInput{
			LocationType: types.LocationTypeAvailabilityZone,
			Filters:      []types.Filter{filter("instance-type", at.MachineType), filter("location", at.Zone)},
		})
	switch {
	case err != nil:
		f.Optional(provider.SubjectStock, "ec2:DescribeInstanceTypeOfferings", err)
	case len(out.InstanceTypeOfferings) == 0 && out.NextToken == nil:
		f.Fail(provider.SubjectStock, "%s is not sold in %s; choose another zone or machine type",
			at.MachineType, at.Zone)
	default:
		f.Skip(provider.SubjectStock, "%s is sold in %s, but EC2 does not report free capacity",
			at.MachineType, at.Zone)
	}
}

// inspectGroups checks that one of the user's own security groups opens the port.
func (d *driver) inspectGroups(ctx context.Context, port int32, f *provider.Findings) {
	out, err := send(ctx, d, "DescribeSecurityGroups", d.client.groups,
		&ec2.DescribeSecurityGroupsInput{GroupIds: d.config.SecurityGroups})
	if err != nil {
		f.Optional(provider.SubjectFirewall, "ec2:DescribeSecurityGroups", err)
		return
	}

	opens := func(p types.IpPermission) bool {
		protocol := awssdk.ToString(p.IpProtocol)
		return protocol == "-1" ||
			protocol == "tcp" && awssdk.ToInt32(p.FromPort) <= port && port <= awssdk.ToInt32(p.ToPort)
	}
	for _, group := range out.SecurityGroups {
		if slices.ContainsFunc(group.IpPermissions, opens) {
			f.Pass(provider.SubjectFirewall, "%s opens port %d; its sources must include the operator and the gateways",
				awssdk.ToString(group.GroupId), port)
			return
		}
	}
	f.Fail(provider.SubjectFirewall, "none of securityGroups has an inbound rule for TCP port %d", port)
}
