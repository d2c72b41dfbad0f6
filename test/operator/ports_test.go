package operator

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/timing"
)

// resident returns the resident memory of the process in KiB.
func (p *operatorProcess) resident(t *testing.T) int {
	t.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.Process.Pid))
	fatal(t, err)
	_, rest, _ := strings.Cut(string(status), "VmRSS:")
	n, err := strconv.Atoi(strings.Fields(rest)[0])
	fatal(t, err)
	return n
}

func (p *operatorProcess) files(t *testing.T) int {
	t.Helper()
	open, err := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", p.Process.Pid))
	fatal(t, err)
	return len(open)
}

// portConnections is the documented limit on connections to the metrics and probe ports.
const portConnections = 128

// TestStrangersAtMetricsAndProbes checks that misbehaving clients of the metrics and probe ports
// cannot exhaust the operator's memory or file descriptors, or lock out the kubelet.
func TestStrangersAtMetricsAndProbes(t *testing.T) {
	p := newWorld(t).start()
	healthy := func() error {
		c := http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
		resp, err := c.Get("http://" + p.probes + "/healthz")
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if text, _ := io.ReadAll(resp.Body); resp.StatusCode != http.StatusOK || string(text) != "ok" {
			return fmt.Errorf("%s: %q", resp.Status, text)
		}
		return nil
	}

	eventually.True(t, "healthy", func() bool { return healthy() == nil })
	eventually.True(t, "metrics", func() bool { return strings.Contains(scrape(p.metrics), "proxy_operator_leader 1") })

	for port, address := range map[string]string{"metrics": p.metrics, "probes": p.probes} {
		send := func(text string) (net.Conn, *bufio.Reader) {
			conn, err := net.DialTimeout("tcp", address, 10*time.Second)
			fatal(t, err)
			t.Cleanup(func() { _ = conn.Close() })
			fatal(t, conn.SetDeadline(time.Now().Add(30*time.Second)))
			_, _ = io.WriteString(conn, text) // The server may close the connection during the write.
			return conn, bufio.NewReader(conn)
		}

		// A header that is too large gets the status 431.
		_, r := send("GET / HTTP/1.1\r\nHost: x\r\nA: " + strings.Repeat("a", 64<<10) + "\r\n\r\n")
		if line, err := r.ReadString('\n'); err != nil || !strings.Contains(line, " 431 ") {
			t.Errorf("%s: 64 KiB of header: %q, %v", port, line, err)
		}

		// The server closes a connection whose header never ends.
		began := time.Now()
		_, r = send("GET / HTTP/1.1\r\nHost:")
		if _, err := r.ReadByte(); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("%s: half a header: %v", port, err)
		}
		timing.AtMost(t, port+"_port_header_timeout", time.Since(began), 15*time.Second)

		before, files := p.resident(t), p.files(t)
		for range 600 {
			send("GET / HTTP/1.1\r\nHost: x\r\nA: " + strings.Repeat("a", 15<<10))
		}
		if err := healthy(); err != nil {
			t.Errorf("%s: the kubelet has no answer: %v", port, err)
		}

		grown, more := p.resident(t)-before, p.files(t)-files
		t.Logf("%s: 600 strangers with 15 KiB of header each: %d KiB and %d descriptors more", port, grown, more)
		if grown > 24<<10 || more > portConnections {
			t.Errorf("%s: %d KiB and %d descriptors more, want at most 24 MiB and %d", port, grown, more, portConnections)
		}
	}

	fatal(t, p.stop(t))
}
