package aws

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	awssdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/feature/ec2/imds"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/aws-sdk-go-v2/service/sts"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/providersetup"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
)

// Discover is a cloudvm.Discoverer that finds the account, the subnets and, from a profile, the region.
func Discover(
	ctx context.Context, block provider.Block, req providersetup.Request,
) (found providersetup.Response, err error) {
	d := &driver{}
	c := &d.config
	if err := cmp.Or(block.Decode(c), cloudvm.CheckEndpoint(block, c.Endpoint, "http://127.0.0.1:5000")); err != nil {
		return found, err
	}

	if req.Profile != "" {
		keys, region, err := readProfile(ctx, req.Profile, c.Region)
		if err != nil {
			return found, err
		}

		c.Region = region
		req.Credentials = providersetup.Credentials{
			KeyID:  keys.AccessKeyID,
			Secret: keys.SecretAccessKey,
			Token:  keys.SessionToken,
		}

		if !keys.CanExpire && keys.SessionToken == "" {
			found.Credentials = req.Credentials
		}
	}

	if !regionName.MatchString(c.Region) {
		return found, block.Errorf("region", "want a region such as eu-central-1; pass --region or set AWS_REGION")
	}

	d.api = cloudvm.NewDiscoveryAPI(d, req.Credentials, readBudget)
	d.connect()
	identity, err := send(ctx, d, "GetCallerIdentity", d.client.callerIdentity, &sts.GetCallerIdentityInput{})
	if err != nil {
		return found, err
	}

	account := awssdk.ToString(identity.Account)
	found.Keys = map[string]any{"account": account, "region": c.Region}
	if len(req.Subnets) > 0 || account != c.Account || checkSubnets(block, *c) != nil {
		found.Keys["subnets"], err = d.findSubnets(ctx, req.Subnets)
	}
	return found, err
}

// readProfile returns the credentials of a profile in the user's AWS files, and its region unless
// one is given.
func readProfile(ctx context.Context, name, region string) (keys awssdk.Credentials, _ string, err error) {
	// A profile without credentials must not fall back to the identity of the host.
	loaded, err := config.LoadDefaultConfig(ctx,
		config.WithSharedConfigProfile(name), config.WithRegion(region),
		config.WithEC2IMDSClientEnableState(imds.ClientDisabled))
	if err == nil {
		keys, err = loaded.Credentials.Retrieve(ctx)
	}

	if err != nil {
		// The SDK's error may quote the files.
		return keys, "", fmt.Errorf("the AWS profile %.64q is missing or has no valid credentials; "+
			"set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY or AWS_PROFILE, or log in with aws sso login", name)
	}
	return keys, loaded.Region, nil
}

// findSubnets returns the subnets with the IDs by zone, or without IDs the default ones, which are
// public.
func (d *driver) findSubnets(ctx context.Context, ids []string) (map[string]string, error) {
	in := &ec2.DescribeSubnetsInput{SubnetIds: ids}
	if len(ids) == 0 {
		in.Filters = []types.Filter{{Name: awssdk.String("default-for-az"), Values: []string{"true"}}}
	}

	out, err := send(ctx, d, "DescribeSubnets", d.client.subnets, in)
	if err != nil {
		return nil, err
	}
	if len(out.Subnets) == 0 {
		return nil, fmt.Errorf("%s has no default subnet; pass --subnet with the ID of a public subnet, or run aws ec2 create-default-vpc",
			d.config.Region)
	}

	byZone := map[string]string{}
	for _, s := range out.Subnets {
		zone := awssdk.ToString(s.AvailabilityZone)
		if byZone[zone] != "" || awssdk.ToString(s.VpcId) != awssdk.ToString(out.Subnets[0].VpcId) {
			return nil, errors.New("--subnet: the subnets must be in one VPC, and each in another zone")
		}
		byZone[zone] = awssdk.ToString(s.SubnetId)
	}
	return byZone, nil
}
