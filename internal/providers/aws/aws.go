// Package aws runs proxies on Amazon EC2 instances. It is a driver for package cloudvm.
//
// The ID is accounts/<account>/zones/<zone>/instances/<name>. EC2 assigns its own instance IDs, so
// an instance is found by a tag that holds the name. A client token makes a repeated creation
// harmless. It is valid only within one zone, which is why the zone is part of the ID and a
// creation never falls back to another.
package aws

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	awssdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"golang.org/x/time/rate"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
)

const (
	// Type is the provider type's name in the configuration.
	Type = "aws"
	// Visibility is how long an accepted creation may stay invisible. AWS advises retrying reads
	// for up to five minutes.
	Visibility = 5 * time.Minute
)

// EC2 has a bucket for each action. Reads have 100 requests and 20 more a second, and RunInstances
// has 5 and 2.
var (
	readBudget  = cloudvm.Budget{Burst: 40, PerSecond: 9}
	writeBudget = cloudvm.Budget{Burst: 2, PerSecond: 0.9}
)

// call is a method of an SDK client.
type call[In, Out, Options any] = func(context.Context, *In, ...func(*Options)) (*Out, error)

// client holds method values instead of the SDK's clients. The linker keeps every method of a type
// that an interface can reach, and EC2 has more than 800.
type client struct {
	run            call[ec2.RunInstancesInput, ec2.RunInstancesOutput, ec2.Options]
	terminate      call[ec2.TerminateInstancesInput, ec2.TerminateInstancesOutput, ec2.Options]
	instances      call[ec2.DescribeInstancesInput, ec2.DescribeInstancesOutput, ec2.Options]
	instanceTypes  call[ec2.DescribeInstanceTypesInput, ec2.DescribeInstanceTypesOutput, ec2.Options]
	offerings      call[ec2.DescribeInstanceTypeOfferingsInput, ec2.DescribeInstanceTypeOfferingsOutput, ec2.Options]
	images         call[ec2.DescribeImagesInput, ec2.DescribeImagesOutput, ec2.Options]
	subnets        call[ec2.DescribeSubnetsInput, ec2.DescribeSubnetsOutput, ec2.Options]
	groups         call[ec2.DescribeSecurityGroupsInput, ec2.DescribeSecurityGroupsOutput, ec2.Options]
	createGroup    call[ec2.CreateSecurityGroupInput, ec2.CreateSecurityGroupOutput, ec2.Options]
	authorize      call[ec2.AuthorizeSecurityGroupIngressInput, ec2.AuthorizeSecurityGroupIngressOutput, ec2.Options]
	revoke         call[ec2.RevokeSecurityGroupIngressInput, ec2.RevokeSecurityGroupIngressOutput, ec2.Options]
	callerIdentity call[sts.GetCallerIdentityInput, sts.GetCallerIdentityOutput, sts.Options]
}

type driver struct {
	config Config
	owner  provider.Owner
	clock  clock.PassiveClock
	api    *cloudvm.API
	client client
	writes *rate.Limiter

	mu     sync.Mutex
	chain  awssdk.CredentialsProvider // the SDK's default chain, once it is loaded
	images map[[2]string]image        // by placement.image and instance type
	// withIPv6 has the Proxies whose instances had an IPv6 address in the last list.
	withIPv6 []string
}

// New returns the provider of one configuration entry. It neither connects nor looks for credentials.
func New(opts provider.Options, settings cloudvm.Settings) (provider.Provider, error) {
	c, err := decode(opts.Block)
	if err != nil {
		return nil, err
	}

	d := &driver{
		config: c,
		owner:  opts.Owner,
		clock:  opts.Window.Clock,
		writes: settings.Limiter(writeBudget),
		images: map[[2]string]image{},
	}
	d.api = cloudvm.NewAPI(settings, d, readBudget)
	d.connect()
	return cloudvm.New(opts, cloudvm.Spec{
		Type: Type, Target: c.Account + "/" + c.Region, Cloud: d, API: d.api,
		Firewall: c.Firewall, Visibility: Visibility,
	}), nil
}

// connect makes the SDK's clients, which send through d.api.
func (d *driver) connect() {
	c := d.config
	var endpoint *string
	if c.Endpoint != "" {
		endpoint = &c.Endpoint
	}

	e := ec2.New(ec2.Options{
		Region:       c.Region,
		BaseEndpoint: endpoint,
		HTTPClient:   d.api.Client,
		Credentials:  verified{},
		Retryer:      awssdk.NopRetryer{},
	})

	s := sts.New(sts.Options{
		Region:       c.Region,
		BaseEndpoint: endpoint,
		HTTPClient:   d.api.Client,
		Credentials:  verified{},
		Retryer:      awssdk.NopRetryer{},
	})
	d.client = client{
		run: e.RunInstances, terminate: e.TerminateInstances,
		instances: e.DescribeInstances, instanceTypes: e.DescribeInstanceTypes,
		images: e.DescribeImages, subnets: e.DescribeSubnets,
		groups: e.DescribeSecurityGroups, createGroup: e.CreateSecurityGroup,
		authorize: e.AuthorizeSecurityGroupIngress,
		revoke:    e.RevokeSecurityGroupIngress, callerIdentity: s.GetCallerIdentity,
		offerings: e.DescribeInstanceTypeOfferings,
	}
}

// send makes one request. Every action that does not begin with Describe or Get changes something.
func send[In, Out, Options any](
	ctx context.Context, d *driver, action string, method call[In, Out, Options], in *In,
) (out *Out, err error) {
	r := cloudvm.Request{Name: action}
	if !strings.HasPrefix(action, "Describe") && !strings.HasPrefix(action, "Get") {
		r.Write, r.Limiter = true, d.writes
	}

	err = d.api.Do(ctx, r, func(ctx context.Context) error {
		out, err = method(ctx, in)
		return err
	})
	if errors.Is(err, provider.ErrDenied) {
		d.forgetChain()
	}
	return out, err
}

func (d *driver) scope(zone string) string {
	return "accounts/" + d.config.Account + "/zones/" + zone + "/instances/"
}

// InScope accepts every zone of the region, so that instances can still be deleted after their
// subnet has left the configuration.
func (d *driver) InScope(id string) error {
	parts := strings.Split(id, "/")
	if len(parts) != 6 || !inRegion(parts[3], d.config.Region) {
		return fmt.Errorf("the ID does not identify an instance of this operator in region %s", d.config.Region)
	}
	_, err := cloudvm.NameIn(d.scope(parts[3]), id)
	return err
}
