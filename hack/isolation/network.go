//go:build linux

package isolation

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
)

// Network gives the namespace a loopback interface, and an interface that has the address but leads
// nowhere. The default route uses the latter, because a Service's address is translated only after
// a route to it has been found. Network also enables IP forwarding.
//
// The interface is one end of a veth pair. Pods use those too, so every kernel that can run Pods
// supports them.
func Network(address string) error {
	err := ip([][]string{
		{"link", "set", "lo", "up"},
		{"link", "add", "node0", "type", "veth", "peer", "name", "nowhere"},
		{"addr", "add", address + "/24", "dev", "node0"},
		{"link", "set", "node0", "up"},
		{"link", "set", "nowhere", "up"},
		{"route", "add", "default", "dev", "node0", "src", address},
	})
	if err != nil {
		return err
	}
	return forward()
}

// Loopback gives the namespace only a loopback interface, and enables IP forwarding.
func Loopback() error {
	if err := ip([][]string{{"link", "set", "lo", "up"}}); err != nil {
		return err
	}
	return forward()
}

func ip(commands [][]string) error {
	for _, args := range commands {
		if out, err := exec.Command("ip", args...).CombinedOutput(); err != nil {
			return fmt.Errorf("ip %s: %w: %s", strings.Join(args, " "), err, strings.TrimSpace(string(out)))
		}
	}
	return nil
}

func forward() error {
	return os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("1"), 0)
}
