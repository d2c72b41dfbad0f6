package aws

import (
	"context"
	"errors"
	"path"

	awssdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/message"
)

// tagInstance holds the name in the ID. The tag Name is only for display, because people edit it in
// the console.
const tagInstance = cloudvm.LabelPrefix + "instance"

// states maps an instance's state. Any other is Unknown. A terminated instance counts as absent,
// because EC2 lists it for about an hour and it cannot be removed.
var states = map[types.InstanceStateName]provider.State{
	types.InstanceStateNamePending:      provider.StateProvisioning,
	types.InstanceStateNameRunning:      provider.StateRunning,
	types.InstanceStateNameStopping:     provider.StateStopped,
	types.InstanceStateNameStopped:      provider.StateStopped,
	types.InstanceStateNameShuttingDown: provider.StateDeleting,
	types.InstanceStateNameTerminated:   provider.StateTerminated,
}

func filter(name string, values ...string) types.Filter {
	return types.Filter{Name: &name, Values: values}
}

func labelsOf(tags []types.Tag) map[string]string {
	labels := map[string]string{}
	for _, t := range tags {
		labels[awssdk.ToString(t.Key)] = awssdk.ToString(t.Value)
	}
	return labels
}

func (d *driver) describe(i types.Instance) provider.Instance {
	labels := labelsOf(i.Tags)
	inst := provider.Instance{
		Identity:  awssdk.ToString(i.InstanceId),
		CreatedAt: awssdk.ToTime(i.LaunchTime).UTC(),
		State:     provider.StateUnknown,
	}
	if i.Placement != nil {
		inst.ID = d.scope(awssdk.ToString(i.Placement.AvailabilityZone)) + labels[tagInstance]
	}

	if i.State != nil {
		inst.Message = message.Clean("the instance is " + string(i.State.Name))
		if state, ok := states[i.State.Name]; ok {
			inst.State = state
		}
	}

	inst = cloudvm.Describe(inst, labels, awssdk.ToString(i.PublicIpAddress))
	// Only another token disowns an instance, and never a spot instance, whose token may be that of
	// its spot request. Disowning one wrongly would leak it.
	token := awssdk.ToString(i.ClientToken)
	if token != "" && i.InstanceLifecycle != types.InstanceLifecycleTypeSpot &&
		token != provider.CreateToken(inst.Marks.UID, inst.Marks.Attempt) {
		// The console's "Launch more like this" copies tags, and the copy is not the operator's.
		inst.Marks = provider.Marks{}
	}
	return inst
}

// each calls visit for every instance that matches the filters.
func (d *driver) each(ctx context.Context, visit func(types.Instance), filters ...types.Filter) error {
	return cloudvm.EachPage(func(token string) (string, error) {
		in := &ec2.DescribeInstancesInput{Filters: filters, MaxResults: new(int32(1000))}
		if token != "" {
			in.NextToken = &token
		}

		out, err := d.page(ctx, in)
		if err != nil {
			return "", err
		}

		for _, r := range out.Reservations {
			for _, i := range r.Instances {
				visit(i)
			}
		}
		return awssdk.ToString(out.NextToken), nil
	})
}

func (d *driver) page(ctx context.Context, in *ec2.DescribeInstancesInput) (*ec2.DescribeInstancesOutput, error) {
	out, err := send(ctx, d, "DescribeInstances", d.client.instances, in)
	if err == nil && out.Reservations == nil {
		return nil, cloudvm.ErrNotAList
	}
	return out, err
}

func (d *driver) Find(ctx context.Context, _ cloudvm.Op, ref provider.Ref) (found cloudvm.Found, err error) {
	err = d.each(ctx, func(i types.Instance) {
		switch inst := d.describe(i); {
		case inst.ID != ref.ID:
		case inst.State != provider.StateTerminated:
			found.Machines = append(found.Machines, inst)
		case awssdk.ToString(i.ClientToken) == provider.CreateToken(ref.UID, ref.Attempt) && i.StateReason != nil:
			if class := classes[awssdk.ToString(i.StateReason.Code)]; class != nil {
				found.Failure = cloudvm.Classified(class,
					errors.New(message.Clean(awssdk.ToString(i.StateReason.Message))))
			}
		}
	}, filter("tag:"+tagInstance, path.Base(ref.ID)))
	return found, err
}

func (d *driver) own() []types.Filter {
	return []types.Filter{
		filter("tag:"+provider.LabelInstallation, d.owner.Installation),
		filter("tag:"+provider.LabelCluster, d.owner.Cluster),
	}
}

func (d *driver) List(ctx context.Context) (listing provider.Listing, err error) {
	var withIPv6 []string
	err = d.each(ctx, func(i types.Instance) {
		inst := d.describe(i)
		if inst.State != provider.StateTerminated {
			listing.Instances = append(listing.Instances, inst)
		}
		if inst.State == provider.StateRunning && inst.Marks.UID != "" && hasIPv6(i) {
			withIPv6 = append(withIPv6, inst.Marks.Namespace+"/"+inst.Marks.Name)
		}
	}, d.own()...)
	if err == nil {
		d.noteIPv6(withIPv6)
	}
	return listing, err
}

func (d *driver) Probe(ctx context.Context) error {
	_, err := d.page(ctx, &ec2.DescribeInstancesInput{Filters: d.own(), MaxResults: new(int32(5))})
	return err
}

func (d *driver) Delete(ctx context.Context, machine provider.Instance) error {
	if machine.State == provider.StateDeleting {
		return nil
	}

	_, err := send(ctx, d, "TerminateInstances", d.client.terminate, &ec2.TerminateInstancesInput{
		InstanceIds: []string{machine.Identity},
	})
	switch response := cloudvm.Response(err); response.Code {
	case "InvalidInstanceID.NotFound":
		return nil // This does not confirm absence, but Get shows the instance for as long as it exists.
	case "UnauthorizedOperation":
		// A policy with a condition on tags gives the same response for an instance that has just
		// disappeared.
		return cloudvm.Classified(provider.ErrTransient, response)
	}
	return err
}
