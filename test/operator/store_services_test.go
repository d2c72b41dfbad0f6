package operator

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"syscall"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/valkeytest"
)

func TestStore_ASilentSentinelCostsNeitherTheEpochNorAHold(t *testing.T) {
	t.Parallel()
	host, port, _ := net.SplitHostPort(valkeytest.New(t, "").Address)
	var sentinel *valkeytest.Server
	var addresses []string
	for range 3 {
		sentinel = valkeytest.New(t, fmt.Sprintf("sentinel monitor leases %s %s 2", host, port), "--sentinel")
		addresses = append(addresses, sentinel.Address)
	}
	x := newStored(t, "valkey://"+strings.Join(addresses, ",")+"?sentinel=leases", map[string]int32{"capped": 2})
	before := x.wantLease(capped, http.StatusCreated)
	x.operator.kill(t)

	fatal(t, sentinel.Process.Signal(syscall.SIGSTOP))
	x.args = append(x.args, "--lease-startup-hold=1h")
	x.restart()

	var after reply
	if !eventually.Holds(func() bool { after = x.api.lease("", capped); return after.status == http.StatusCreated }) {
		t.Fatalf("the new leader withholds the capped proxy: %+v", after)
	}
	if after.Epoch != before.Epoch {
		t.Errorf("the epoch has changed from %s to %s", before.Epoch, after.Epoch)
	}
}

// Azure's Enterprise clustering policy allows MGET across hash slots, but no such script. The relay
// stands in for it by responding to MGET itself.
func TestStore_AClusterThatAllowsMGETAcrossSlotsEndsTheStart(t *testing.T) {
	t.Parallel()
	server := valkeytest.NewCluster(t)
	server.Do(t, "CLUSTER", "ADDSLOTSRANGE", 0, 16383)
	eventually.True(t, "the cluster is formed", func() bool {
		return strings.Contains(fmt.Sprint(server.Do(t, "CLUSTER", "INFO")), "cluster_state:ok")
	})

	relay := servers.TCP(t, func(client net.Conn) {
		backend, err := net.Dial("tcp", server.Address)
		if err != nil {
			return
		}
		defer backend.Close()
		go io.Copy(client, backend)

		command := make([]byte, 64<<10)
		for n := 0; err == nil; n, err = client.Read(command) {
			if bytes.Contains(command[:n], []byte("\nmget\r")) {
				io.WriteString(client, "*2\r\n$-1\r\n$-1\r\n")
			} else {
				backend.Write(command[:n])
			}
		}
	})

	p := newWorld(t).start("--lease-store=valkey://" + relay.Addr().String())
	if p.wait(t) == nil || !strings.Contains(p.log.String(), "runs in cluster mode") {
		t.Error("the operator did not fail with a message about cluster mode")
	}
}
