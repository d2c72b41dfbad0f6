package isolated

import (
	"net"
	"testing"
)

func TestRerun_LeavesOnlyLoopback(t *testing.T) {
	if !Inside() {
		Rerun(t)
		return
	}

	interfaces, err := net.Interfaces()
	if err != nil {
		t.Fatal(err)
	}

	for _, i := range interfaces {
		// Some kernels give every namespace tunnel devices, which are down.
		if up, loopback := i.Flags&net.FlagUp != 0, i.Flags&net.FlagLoopback != 0; up != loopback {
			t.Errorf("%s has the flags %s", i.Name, i.Flags)
		}
	}
}
