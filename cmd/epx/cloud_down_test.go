//go:build linux

package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
	"github.com/egress-proxies/egress-proxies-operator/test/fakecloud"
)

func TestDown_SaysWhatStaysAtACloud(t *testing.T) {
	tier.Full(t, startsItsOwn)
	t.Parallel()
	u := newUser(t)
	early := newAccount(t, fakecloud.Hetzner, fakecloud.Account{})
	u.createProvider(early.env(fakecloud.Secret), 0, "Added", "early --type hetzner --source-range 198.18.0.7")
	u.up("--demo")
	if text, _ := u.providers(); !strings.Contains(text, "127.0.81.0/26") || !strings.Contains(text, "name: early") {
		t.Fatalf("the demo lacks its exits or the provider:\n%s", text)
	}
	u.expect(0, "Kept at the cloud of the provider early: any firewall and SSH key", "down", "--destroy")

	u.up("--demo")
	c := u.newCloud(fakecloud.DigitalOcean, fakecloud.Options{})
	c.SetAccount(fakecloud.Account{Limit: 2})
	c.addProvider("small", 0, publicRange)
	u.epx(c.createPool("small", "--replicas=5", "--no-wait")...)
	eventually.True(t, "three members being refused", func() bool {
		return strings.Contains(u.run("", "scale", "pool", "small", "--replicas=5", "--timeout=1ms").stderr,
			"has 2 running instances. Each is billed")
	})

	// Four pools have a problem now.
	for _, name := range []string{"a", "b", "c"} {
		u.epx("create", "pool", name, "--provider=local", "--auth-secret=missing", "--no-wait")
	}
	eventually.Succeeds(t, "doctor counting the other problems", func() error {
		return hasAll(u.run("", "doctor", u.origin).stdout, []string{"; and 1 more, see "})
	})

	// The machines of this cloud never serve, so the command waits.
	slow := u.newCloud(fakecloud.Hetzner, fakecloud.Options{})
	slow.addProvider("slow", 0, publicRange)
	var stderr strings.Builder
	waiting := u.command(slow.createPool("slow")...)
	waiting.Stderr = &stderr
	c.check(waiting.Start())
	eventually.True(t, "the VM being rented", func() bool { return len(slow.Machines()) == 1 })
	u.expect(0,
		fmt.Sprintf(", %d instances of the provider small. Cloud VMs keep costing money.", len(c.Machines())),
		"down")
	_ = waiting.Wait() // The exit code tells.
	result{stderr: stderr.String(), code: waiting.ProcessState.ExitCode()}.reads(t,
		3, "epx: epx up has stopped", "billed")
}
