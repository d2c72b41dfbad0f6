package harness

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/test/audit"
)

// Slack is the value of audit.Terms.Slack for loopback sockets on a busy machine. The simulated
// proxies need no extra slack, because they forward a request and the end of a connection at once,
// and delay only handshakes and responses.
const Slack = 500 * time.Millisecond

const sentMetric = "egress_gateway_sent_requests_total"

// ExitOf returns the address that a request has come from.
func ExitOf(req *http.Request) string {
	address, _, _ := net.SplitHostPort(req.RemoteAddr)
	return address
}

// SentRequests sums the counts of sent requests over the gateways that serve metrics at the addresses.
func SentRequests(ctx context.Context, addresses ...string) (audit.Counts, error) {
	counts := audit.Counts{}
	for _, address := range addresses {
		if err := addSentRequests(ctx, address, counts); err != nil {
			return nil, fmt.Errorf("reading %s: %w", sentMetric, err)
		}
	}
	return counts, nil
}

func addSentRequests(ctx context.Context, address string, counts audit.Counts) error {
	families, err := Scrape(ctx, address)
	if err != nil {
		return err
	}
	if families[sentMetric] == nil {
		return errors.New("the gateway has no such metric")
	}

	for _, series := range families[sentMetric].GetMetric() {
		for _, label := range series.GetLabel() {
			if label.GetName() == "reason" {
				counts[label.GetValue()] += int64(series.GetCounter().GetValue())
			}
		}
	}
	return nil
}

// ReportBreaches prints the figure <name>_breaches for the result of an audit. If there are any
// breaches, it returns an error that describes them.
func ReportBreaches(name string, result error) (missed error) {
	cases := 0
	for _, breach := range audit.Breaches(result) {
		cases += breach.Times
		missed = errors.Join(missed, fmt.Errorf("%s: %w", name, breach))
	}
	return errors.Join(AtMost(name+"_breaches", 0, "cases in which the gateway has broken a promise").Report(float64(cases)), missed)
}
