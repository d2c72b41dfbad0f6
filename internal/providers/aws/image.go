package aws

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	awssdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
)

const (
	ubuntu = "ubuntu-24.04"
	// canonical is the account that publishes Ubuntu. Anyone can publish an image with the same name.
	canonical = "099720109477"
	imageTTL  = time.Hour
)

type image struct {
	id string
	// volumes makes every volume of the image end with the instance, whatever the image specifies.
	volumes []types.BlockDeviceMapping
	read    time.Time
}

// image resolves placement.image. Ubuntu is the newest build for the architecture of the instance type.
func (d *driver) image(ctx context.Context, name, machineType string) (image, error) {
	key, now := [2]string{name, machineType}, d.clock.Now()
	d.mu.Lock()
	maps.DeleteFunc(d.images, func(_ [2]string, i image) bool { return now.Sub(i.read) >= imageTTL })
	found, ok := d.images[key]
	d.mu.Unlock()
	if ok {
		return found, nil
	}

	in := &ec2.DescribeImagesInput{ImageIds: []string{name}}
	if name == ubuntu {
		arch, err := d.architecture(ctx, machineType)
		if err != nil {
			return found, err
		}
		in = &ec2.DescribeImagesInput{Owners: []string{canonical}, Filters: []types.Filter{
			filter("name", "ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-"+arch+"-server-*"),
			filter("state", "available"),
		}}
	}

	out, err := send(ctx, d, "DescribeImages", d.client.images, in)
	if err != nil {
		return found, err
	}
	if len(out.Images) == 0 {
		return found, cloudvm.Classified(provider.ErrPermanent,
			fmt.Errorf("placement.image %q was not found in %s", name, d.config.Region))
	}

	newest := slices.MaxFunc(out.Images, func(a, b types.Image) int {
		return cmp.Compare(awssdk.ToString(a.CreationDate), awssdk.ToString(b.CreationDate))
	})
	found = image{id: awssdk.ToString(newest.ImageId), read: now}
	for _, m := range newest.BlockDeviceMappings {
		if m.Ebs != nil {
			volume := &types.EbsBlockDevice{VolumeSize: m.Ebs.VolumeSize, DeleteOnTermination: new(true)}
			found.volumes = append(found.volumes, types.BlockDeviceMapping{DeviceName: m.DeviceName, Ebs: volume})
		}
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	d.images[key] = found
	return found, nil
}

// architecture returns the architecture of an instance type as Ubuntu names it.
func (d *driver) architecture(ctx context.Context, machineType string) (string, error) {
	in := &ec2.DescribeInstanceTypesInput{InstanceTypes: []types.InstanceType{types.InstanceType(machineType)}}
	out, err := send(ctx, d, "DescribeInstanceTypes", d.client.instanceTypes, in)
	if err != nil {
		return "", err
	}

	for _, t := range out.InstanceTypes {
		if t.ProcessorInfo != nil &&
			slices.Contains(t.ProcessorInfo.SupportedArchitectures, types.ArchitectureTypeArm64) {
			return "arm64", nil
		}
	}
	return "amd64", nil
}
