// Package client leases egress proxies over the operator's discovery API: https://host:8090/v1.
//
// There are two ways to use it. Client.Acquire returns a Lease, which renews itself in the
// background until it is released or lost. The caller uses the Lease to report how target sites
// responded to the proxy:
//
//	c, err := client.New(client.Options{BaseURL: "http://egress-proxies:8090", TokenSource: client.TokenFile("/run/token")})
//	...
//	defer c.Close(context.Background())
//	lease, err := c.Acquire(ctx, client.Request{Target: "shop.example", Wait: time.Minute})
//	...
//	defer lease.Release(context.Background())
//	crawl := &http.Client{Transport: &http.Transport{Proxy: lease.HTTPProxy}}
//
// Transport does all of this for every request. It is an http.RoundTripper that leases a proxy for
// each target host, stops using a proxy that is banned, rate limited, idle, draining or dead, and
// reports and releases automatically.
//
// The package guarantees the following:
//
//   - One call of Acquire creates at most one lease, however many responses are lost. If the server
//     grants a lease but the response is lost, or comes after Acquire has given up, the client finds
//     and releases that lease, unless it belongs to a session. If the server is unreachable, the lease
//     expires after its TTL.
//   - A lease never appears to last longer than it does on the server, even with clock skew,
//     because its expiry is counted from before the request was sent. (A machine that was suspended
//     learns of the expiry at the next renewal.)
//   - A lease ends, and its Done channel is closed, at the latest when it expires, when the server
//     no longer recognizes it, or when the response to any lease request or renewal has a new
//     epoch. The epoch identifies the server's table of leases and changes when that table is lost,
//     for example in a restart. All leases of the previous epoch then end at once.
//   - Transport never sends anything through a lost lease. An http.Transport that uses
//     Lease.HTTPProxy opens no new connection through a lost lease.
//   - Passwords and tokens never appear in an error, a log line or a formatted value.
//   - Responses are read up to 1 MiB (16 MiB for Client.Requests) and validated. The error names
//     the invalid field.
//
// The doc comments use these terms:
//
//   - A target is the host name of a crawled site.
//   - A principal is the identity that a token authenticates. An observer is a principal that may
//     also see other principals' data.
//   - An exit is the address from which a site sees requests. A rotating proxy is a vendor's
//     endpoint with many exits.
//   - A cooldown is a period in which a proxy is not leased for a target, after the target has
//     banned or rate limited the proxy.
//   - The gateway is a forward proxy that picks an egress proxy for each request. It inspects a
//     request by terminating TLS.
//
// Use errors.Is to match errors against the sentinel errors, even when they are wrapped. Use
// errors.As to get the details in *NoMatchError, *APIError and *ProxyError.
package client
