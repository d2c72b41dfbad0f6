package clouds

import (
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/test/fakecloud"
)

func TestCreate_DefaultsToUbuntuAndInstallsKeys(t *testing.T) {
	eachCloud(t, fakecloud.Options{}, func(t *testing.T, w *world) {
		req := w.request()
		req.CloudInit = "#cloud-config\nä: <&>\n"
		w.create(w.provider(), req)

		want := map[fakecloud.Kind][2]string{
			fakecloud.AWS:          {fakecloud.Images["arm64"], "SecurityGroupId.1=sg-0000000f"},
			fakecloud.Hetzner:      {"ubuntu-24.04", `"ssh_keys":[7]`},
			fakecloud.DigitalOcean: {"ubuntu-24-04-x64", `"ssh_keys":["3b:`},
		}[w.Kind]
		if m := w.Machines()[0]; m.Image != want[0] || !strings.Contains(m.Request, want[1]) || m.UserData != req.CloudInit {
			t.Errorf("the machine is %+v, want %q", m, want)
		}
	})
}

func TestAWS_RequestLeavesNothingBehind(t *testing.T) {
	eachCloud(t, fakecloud.Options{}, func(t *testing.T, w *world) {
		w.extra += ", spot: true, tags: {team: crawl}"
		req := w.request()
		req.Placement.MachineType = "t3a.micro"
		w.create(w.provider(), req)

		sent, err := url.ParseQuery(w.Machines()[0].Request)
		must(t, err)
		for key, want := range map[string]string{
			"ImageId": fakecloud.Images["amd64"], "MetadataOptions.HttpTokens": "required", "IamInstanceProfile.Name": "",
			"InstanceMarketOptions.SpotOptions.SpotInstanceType": "one-time", "InstanceMarketOptions.SpotOptions.InstanceInterruptionBehavior": "terminate",
			"BlockDeviceMapping.1.Ebs.DeleteOnTermination": "true", "BlockDeviceMapping.2.DeviceName": "", "NetworkInterface.1.DeleteOnTermination": "true",
			"TagSpecification.2.ResourceType": "volume", "TagSpecification.2.Tag.12.Key": "team",
		} {
			if got := sent.Get(key); got != want {
				t.Errorf("%s is %q, want %q", key, got, want)
			}
		}
	}, fakecloud.AWS)
}

func TestAWS_RepeatedCreateWithOtherParametersMakesNoSecondInstance(t *testing.T) {
	eachCloud(t, fakecloud.Options{Show: time.Minute}, func(t *testing.T, w *world) {
		req := w.request()
		w.create(w.provider(), req)
		req.CloudInit = "#cloud-config"

		if w.create(w.provider(), req); len(w.Machines()) != 1 {
			t.Errorf("there are %d machines", len(w.Machines()))
		}
	}, fakecloud.AWS)
}

func TestAWS_CopyWithTheSameTagsIsForeign(t *testing.T) {
	eachCloud(t, fakecloud.Options{}, func(t *testing.T, w *world) {
		p := w.provider()
		ref := w.create(p, w.request())

		copied := w.Machines()[0]
		copied.Token = "from-the-console"
		id := w.Place(copied)

		if inst := w.get(p, ref); inst.State != provider.StateRunning {
			t.Errorf("beside its copy, the instance is %s", inst.State)
		}

		must(t, p.Delete(t.Context(), ref))
		if left := w.Machines(); len(left) != 1 || left[0].ID != id || len(w.list(p)) > 0 {
			t.Errorf("the machines %+v are left, and %d are listed", left, len(w.list(p)))
		}
	}, fakecloud.AWS)
}

func TestAWS_SpotInstanceWithAnotherTokenIsStillOwned(t *testing.T) {
	eachCloud(t, fakecloud.Options{}, func(t *testing.T, w *world) {
		w.extra += ", spot: true"
		p := w.provider()
		ref := w.create(p, w.request())

		m := w.Machines()[0]
		m.Token = "of-the-spot-request"
		w.Vanish(ref.ID)
		w.Place(m)

		if must(t, p.Delete(t.Context(), ref)); len(w.Machines()) > 0 {
			t.Error("the instance is left")
		}
	}, fakecloud.AWS)
}

func TestAWS_SubnetInAnotherZoneIsRejected(t *testing.T) {
	eachCloud(t, fakecloud.Options{}, func(t *testing.T, w *world) {
		p, err := w.build(strings.Replace(w.config(), "subnet-0000000a", "subnet-0000000c", 1), "cloud", owner)
		must(t, err)

		req := w.request()
		wantClass(t, "Create", p.Create(t.Context(), req, w.ref(req)), provider.ErrPermanent, "subnets.eu-central-1a")
	}, fakecloud.AWS)
}

func TestAWS_LateStockOutIsReported(t *testing.T) {
	eachCloud(t, fakecloud.Options{}, func(t *testing.T, w *world) {
		p := w.provider()

		w.once(fakecloud.OpCreate, fakecloud.Fault{FailLate: fakecloud.StockOut})
		ref := w.create(p, w.request())
		w.clock.Step(10 * time.Minute)

		wantClass(t, "the instance's error", w.get(p, ref).Err, provider.ErrQuotaExceeded, "InsufficientInstanceCapacity")
	}, fakecloud.AWS)
}

func TestHetzner_ServerThatStartsDuringGetIsNotStopped(t *testing.T) {
	eachCloud(t, fakecloud.Options{Boot: time.Minute}, func(t *testing.T, w *world) {
		p := w.provider()
		ref := w.create(p, w.request())

		w.OnRequest(func(op fakecloud.Op) fakecloud.Fault {
			if op == fakecloud.OpOther {
				w.clock.Step(time.Minute)
			}
			return fakecloud.Fault{}
		})

		if inst := w.get(p, ref); inst.State != provider.StateRunning {
			t.Errorf("the instance is %s", inst.State)
		}
	}, fakecloud.Hetzner)
}

func TestDigitalOcean_DropletIsNotForeignBeforeItsTagsArrive(t *testing.T) {
	eachCloud(t, fakecloud.Options{Boot: time.Hour}, func(t *testing.T, w *world) {
		p := w.provider()
		w.once(fakecloud.OpCreate, fakecloud.Fault{LabelAfter: 30 * time.Minute})
		ref := w.create(p, w.request())

		for range 3 {
			if inst := w.get(p, ref); inst.State != provider.StateProvisioning {
				t.Errorf("the instance is %s", inst.State)
			}
			w.clock.Step(20 * time.Minute)
		}
	}, fakecloud.DigitalOcean)
}

func TestDigitalOcean_SweepDeletesOnlyTagsOfDropletsThatAreGone(t *testing.T) {
	eachCloud(t, fakecloud.Options{}, func(t *testing.T, w *world) {
		p, otherInstallation := w.provider(), w.providerOf("cloud", provider.Owner{Installation: "other", Cluster: "here"})
		existing, deleted, foreign := w.create(p, w.request()), w.create(p, w.request()), w.create(otherInstallation, w.request())
		must(t, p.Delete(t.Context(), deleted))
		must(t, otherInstallation.Delete(t.Context(), foreign))

		w.once(fakecloud.OpCreate, fakecloud.Fault{ShowAfter: w.Kind.Visibility()})
		invisible := w.create(w.provider(), w.request())

		for range 25 {
			w.list(p)
			w.clock.Step(time.Minute)
		}

		for ref, want := range map[provider.Ref]bool{existing: true, invisible: true, foreign: true, deleted: false} {
			if kept := slices.ContainsFunc(w.Tags(), func(tag string) bool { return strings.Contains(tag, ref.UID) }); kept != want {
				t.Errorf("the tag of %s is kept: %t, want %t", ref.ID, kept, want)
			}
		}
	}, fakecloud.DigitalOcean)
}

func TestDigitalOcean_PlanRejectsAnEmoji(t *testing.T) {
	eachCloud(t, fakecloud.Options{}, func(t *testing.T, w *world) {
		req := w.request()
		req.CloudInit = "# \U0001F680"

		_, err := w.provider().Plan(t.Context(), req)
		wantClass(t, "Plan", err, provider.ErrPermanent, "cloudInit")
	}, fakecloud.DigitalOcean)
}

func TestConfig_ErrorNamesTheKey(t *testing.T) {
	// Each case replaces a part of a valid block.
	type edit struct{ from, to, key string }
	firewall := func(block, key string) edit { return edit{declared, "firewall: {" + block + "}", key} }
	add := func(text, key string) edit { return edit{declared, text, key} }

	common := []edit{
		add("regions: [x]", "regions"),
		{fakecloud.Unroutable, "http://cloud.invalid", "endpoint"},
		{`File: "/`, `File: "`, "File"},
		firewall("manage: true", "firewall.sourceRanges"),
		firewall("sourceRanges: [192.0.2.0/24]", "firewall.sourceRanges"),
		firewall("ports: [80]", "firewall.ports"),
		firewall("manage: true, sourceRanges: [0.0.0.0/0]", "firewall.sourceRanges[0]"),
		firewall("manage: true, sourceRanges: [2.0.0.0/8, 3.0.0.0/8]", "firewall.sourceRanges"),
		firewall("manage: true, sourceRanges: [192.0.2.0/24], ports: [0]", "firewall.ports[0]"),
		firewall("manage: true, sourceRanges: [192.0.2.0/24], existingSourceRanges: [192.0.2.0/24]", "firewall.existingSourceRanges"),
		firewall(`existingSourceRanges: ["2001:db8::/32"]`, "firewall.existingSourceRanges[0]"),
	}

	own := map[fakecloud.Kind][]edit{
		fakecloud.Hetzner: {{"project: crawlers", "project: My Project", "project"}, add("labels: {proxy-operator-uid: x}", "labels"), add("labels: {a: -b}", "labels.a")},
		fakecloud.AWS: {
			{"123456789012", "1234", "account"}, {"region: eu-central-1", "region: eu-central-1a", "region"}, {"eu-central-1b:", "us-east-1b:", "subnets.us-east-1b"},
			{"subnet-0000000a", "vpc-0000000a", "subnets.eu-central-1a"}, {"[sg-0000000f]", "[]", "securityGroups"}, {"sg-0000000f", "default", "securityGroups[0]"},
			add("tags: {Name: x}", "tags"), add("tags: {proxy-operator-instance: x}", "tags"),
		},
		fakecloud.DigitalOcean: {
			{"team: 5", "team: X", "team"}, {"3b:16:", "", "sshKeys[0]"}, add("tags: [a.b]", "tags[0]"), add(`tags: ["Proxy-Operator-owner:a:b"]`, "tags[0]"),
		},
	}

	eachCloud(t, fakecloud.Options{}, func(t *testing.T, w *world) {
		for _, e := range slices.Concat(common, own[w.Kind]) {
			if _, err := w.build(strings.Replace(w.config(), e.from, e.to, 1), "cloud", owner); err == nil || !strings.Contains(err.Error(), e.key) {
				t.Errorf("with %q, the error is %v, want it to name %s", e.to, err, e.key)
			}
		}
	})
}
