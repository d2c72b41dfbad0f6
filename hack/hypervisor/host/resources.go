package host

import (
	"context"
	"fmt"
	"os"
	"os/exec"

	"github.com/egress-proxies/egress-proxies-operator/hack/hypervisor/image/guest"
)

// Every host has a storage pool and a network with these names. Those of different hosts share only
// the name.
const (
	pool    = "egress"
	network = "egress"
)

// Nameserver is an address of this machine that every guest can reach. No server listens there
// unless the command starts one.
const Nameserver = guest.Nameserver

// addNameserver adds the address Nameserver to the loopback interface.
func addNameserver() error {
	if out, err := exec.Command("ip", "addr", "add", Nameserver+"/32", "dev", "lo").CombinedOutput(); err != nil {
		return fmt.Errorf("adding the address %s: %w: %s", Nameserver, err, out)
	}
	return nil
}

// gateway is the host's address in its network.
func (h host) gateway() string { return h.inNetwork(1) }

func (h host) inNetwork(last int) string { return fmt.Sprintf("10.77.%d.%d", h.number, last) }

// networkXML defines a NAT network with DHCP, as a typical standalone hypervisor has. DNS queries
// go to Nameserver instead of the internet.
func (h host) networkXML() string {
	return fmt.Sprintf(`<network>
  <name>%s</name>
  <forward mode='nat'/>
  <bridge name='virbr%d' stp='off' delay='0'/>
  <dns><forwarder addr='%s'/></dns>
  <ip address='%s' netmask='255.255.255.0'>
    <dhcp><range start='%s' end='%s'/></dhcp>
  </ip>
</network>
`, network, h.number, Nameserver, h.gateway(), h.inNetwork(10), h.inNetwork(250))
}

// poolXML defines a storage pool whose directory QEMU's user can traverse, but not list.
func poolXML() string {
	return fmt.Sprintf(`<pool type='dir'>
  <name>%s</name>
  <target>
    <path>%s</path>
    <permissions><mode>0711</mode></permissions>
  </target>
</pool>
`, pool, images)
}

// define creates and starts the network and the pool. They also start automatically whenever
// libvirtd does.
func (h host) define(ctx context.Context) error {
	for _, r := range []struct{ kind, name, xml string }{
		{"net", network, h.networkXML()},
		{"pool", pool, poolXML()},
	} {
		file := h.privatePath(r.kind + ".xml")
		if err := os.WriteFile(file, []byte(r.xml), 0o600); err != nil {
			return err
		}

		steps := [][]string{{r.kind + "-define", file}}
		if r.kind == "pool" {
			steps = append(steps, []string{"pool-build", r.name})
		}
		for _, args := range append(steps, []string{r.kind + "-start", r.name}, []string{r.kind + "-autostart", r.name}) {
			if err := h.virsh(ctx, args...); err != nil {
				return err
			}
		}
	}
	return nil
}
