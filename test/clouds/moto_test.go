package clouds

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	awssdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
	"github.com/egress-proxies/egress-proxies-operator/test/fakecloud"
)

// startMoto runs moto with one Ubuntu image. Without it on PATH the test is skipped, or fails if
// REQUIRE_MOTO is set.
func startMoto(t *testing.T) (url string) {
	program, err := exec.LookPath("moto_server")
	if err != nil && os.Getenv("REQUIRE_MOTO") == "" {
		t.Skip("moto_server is not on PATH; install moto from conda-forge")
	}
	must(t, err)

	images, err := json.Marshal([]map[string]any{{
		"ami_id": "ami-0123456789abcdef0", "name": "ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-arm64-server-20260201", "owner_id": "099720109477",
		"state": "available", "public": true, "architecture": "arm64", "root_device_name": "/dev/sda1", "root_device_type": "ebs", "description": "Ubuntu",
		"image_type": "machine", "virtualization_type": "hvm", "hypervisor": "xen", "sriov": "simple",
	}})
	must(t, err)
	file := filepath.Join(t.TempDir(), "amis.json")
	must(t, os.WriteFile(file, images, 0o600))

	address := ports.Address(t)
	host, port, _ := net.SplitHostPort(address)
	cmd := exec.Command(program, "--host", host, "--port", port)
	cmd.Env = append(os.Environ(), "MOTO_AMIS_PATH="+file)
	must(t, cmd.Start())
	t.Cleanup(func() { cmd.Process.Kill(); cmd.Wait() })

	eventually.Succeeds(t, "moto listens", func() error {
		resp, err := http.Get("http://" + address + "/moto-api/")
		if err == nil {
			resp.Body.Close()
		}
		return err
	})
	return "http://" + address
}

// moto is an independent implementation of EC2. It checks the wire format, which the provider and
// the fake cloud could both get wrong in the same way.
func TestAWS_LifecycleOnMoto(t *testing.T) {
	tier.Full(t, "it starts moto")
	url := startMoto(t)

	static := awssdk.CredentialsProviderFunc(func(context.Context) (awssdk.Credentials, error) {
		return awssdk.Credentials{AccessKeyID: "admin", SecretAccessKey: "admin"}, nil
	})
	admin := ec2.New(ec2.Options{Region: "eu-central-1", BaseEndpoint: &url, Credentials: static})
	subnets, err := admin.DescribeSubnets(t.Context(), &ec2.DescribeSubnetsInput{
		Filters: []types.Filter{{Name: new("availability-zone"), Values: []string{"eu-central-1a"}}},
	})
	must(t, err)

	w := newWorld(providertest.Go(t), fakecloud.AWS, fakecloud.Options{})
	build := func(account, ranges string) provider.Provider {
		config := strings.NewReplacer("subnet-0000000a", *subnets.Subnets[0].SubnetId, "sg-0000000f", "", "123456789012", account).
			Replace(w.Kind.Config(url, w.file, "firewall: {manage: true, sourceRanges: ["+ranges+"]}"))
		p, err := w.Kind.Build(config, provider.Options{Name: "cloud", Owner: owner, Window: w.window}, cloudvm.Settings{Unthrottled: true})
		must(t, err)
		t.Cleanup(func() { p.(*cloudvm.Provider).Close() })
		return p
	}

	_, err = build("210987654321", "192.0.2.0/24").ListByTag(t.Context())
	wantClass(t, "ListByTag for another account", err, provider.ErrDenied, "123456789012")

	p, req := build("123456789012", "192.0.2.0/24, 198.51.100.0/24"), w.request()
	if listed := w.list(p); len(listed) > 0 {
		t.Fatalf("the empty account has %+v", listed)
	}

	req.CloudInit = "#cloud-config\n"
	ref := w.create(p, req)
	// moto ignores client tokens, so this relies on Create finding the first instance.
	must(t, p.Create(t.Context(), req, ref))
	inst, listed := w.get(p, ref), w.list(p)
	if inst.State != provider.StateRunning || inst.IP == "" || inst.Marks != owner.MarksFor(req, ref) || len(listed) != 1 || listed[0] != *inst {
		t.Errorf("Get shows %+v and the list %+v", inst, listed)
	}

	w.list(build("123456789012", "192.0.2.0/24, 203.0.113.7/32"))
	groups, err := admin.DescribeSecurityGroups(t.Context(), &ec2.DescribeSecurityGroupsInput{
		Filters: []types.Filter{{Name: new("tag-key"), Values: []string{cloudvm.LabelFirewall}}},
	})
	must(t, err)

	var sources []string
	for _, g := range groups.SecurityGroups {
		for _, permission := range g.IpPermissions {
			for _, r := range permission.IpRanges {
				sources = append(sources, *r.CidrIp)
			}
		}
	}
	if got := strings.Join(sources, " "); got != "192.0.2.0/24 203.0.113.7/32" {
		t.Errorf("after a change of the configuration, the security group allows %q", got)
	}

	must(t, p.Delete(t.Context(), ref))
	w.clock.Step(time.Hour)
	if _, err := p.Get(t.Context(), ref); !errors.Is(err, provider.ErrNotFound) || len(w.list(p)) > 0 {
		t.Errorf("after Delete, Get = %v and the list is %+v", err, w.list(p))
	}

	volumes, err := admin.DescribeVolumes(t.Context(), &ec2.DescribeVolumesInput{})
	if must(t, err); len(volumes.Volumes) > 0 {
		t.Errorf("%d volumes are left", len(volumes.Volumes))
	}
}
