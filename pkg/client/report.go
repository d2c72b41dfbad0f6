package client

import (
	"context"
	"fmt"
	"net/http"
	"time"
)

// Result is a crawler's assessment of how a site responded to a leased proxy.
type Result string

// The values of Result.
//
// ResultOK changes nothing. After ResultRateLimited or ResultBanned, the server does not hand out
// the proxy or its address for that site for a while, 10 minutes by default. If the proxy is a
// vendor's gateway with many addresses, it only gives up the one that was used. ResultNone reports
// nothing, and only a Classify function may return it.
const (
	ResultNone        Result = ""
	ResultOK          Result = "ok"
	ResultRateLimited Result = "rate_limited"
	ResultBanned      Result = "banned"
)

// bad reports whether r starts a cooldown.
func (r Result) bad() bool { return r == ResultRateLimited || r == ResultBanned }

// Report describes how a site responded to requests through a proxy.
type Report struct {
	Result Result
	// Target is a host name in any form that CanonicalTarget accepts. If it is empty, the report
	// applies to the lease's target, or to every target if the lease has no target.
	Target string
	// Cooldown is how long the proxy should not be used for the target, for example the site's
	// Retry-After. It is rounded up to whole seconds and limited by the server's --max-cooldown.
	// Zero or less means the server's default.
	Cooldown time.Duration
	// Proxy is read only by Client.ReportSession. It names the proxy that got the response, as
	// namespace/name from the gateway's X-Egress-Proxy header or from Client.Session. If it is
	// empty, the report applies to the proxy that the session is on now.
	Proxy string
	// Exit names the exit address of a rotating proxy that got the response. Take it from the gateway's
	// X-Egress-Exit header or from Client.Session. A ban then affects only that exit, however often it
	// is reported. Client.ReportSession reads Exit together with Proxy, and Client.ReportProxy reads it
	// too. A report through a lease always applies to the lease's own exit.
	Exit string
}

type wireReport struct {
	Proxy           string `json:"proxy,omitempty"`
	Exit            string `json:"exit,omitempty"`
	Result          Result `json:"result"`
	Target          string `json:"target,omitempty"`
	CooldownSeconds int64  `json:"cooldownSeconds,omitempty"`
}

// Report calls ReportWith with the server's default cooldown.
func (l *Lease) Report(ctx context.Context, result Result, target string) error {
	return l.ReportWith(ctx, Report{Result: result, Target: target})
}

// ReportWith sends a report about the leased proxy. It blocks until the server has accepted the
// report, and retries failures for 10 s. It still works for one cooldown period (10 minutes by
// default) after the lease has ended. It returns ErrUnknownLease, *APIError, the context's error,
// or an error that names an invalid argument.
func (l *Lease) ReportWith(ctx context.Context, r Report) error {
	return l.c.report(ctx, leasePath(l.id)+"/report", "", r)
}

// ReportProxy sends a report about a proxy without a lease on it. It blocks, and retries transient
// failures for 10 s. The error is ErrNotFound, an error that names an invalid argument, *APIError
// or the context's error.
func (c *Client) ReportProxy(ctx context.Context, namespace, name string, r Report) error {
	if err := objectName(namespace, name); err != nil {
		return err
	}
	return c.report(ctx, "/v1/cooldowns", namespace+"/"+name, r)
}

// report validates r and posts it to path. It sends r.Exit only if proxy is set, because an exit's
// name is only meaningful for one proxy.
func (c *Client) report(ctx context.Context, path, proxy string, r Report) (err error) {
	if r.Result != ResultOK && !r.Result.bad() {
		return fmt.Errorf("client: result %q is none of %s, %s and %s",
			r.Result, ResultOK, ResultRateLimited, ResultBanned)
	}

	w := wireReport{Proxy: proxy, Result: r.Result}
	if proxy != "" {
		w.Exit = r.Exit
	}
	if r.Cooldown > 0 {
		w.CooldownSeconds = int64((r.Cooldown-1)/time.Second) + 1
	}

	if r.Target != "" {
		if w.Target, err = CanonicalTarget(r.Target); err != nil {
			return err
		}
	}
	_, err = c.do(ctx, call{method: http.MethodPost, path: path, body: encode(w)}, http.StatusNoContent)
	return err
}
