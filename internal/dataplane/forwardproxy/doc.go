// Package forwardproxy is the server of egress-proxy and of the gateway: CONNECT tunnels, plain
// HTTP in absolute form and, optionally, SOCKS5. A [Backend] decides whom it serves and how it
// reaches destinations; by default it connects to them itself.
//
// Sites fingerprint requests, so the request target, the order of fields and their letter case
// arrive as the client sent them. The proxy adds no Via, Forwarded, X-Forwarded-For or User-Agent,
// never decompresses, never follows a redirect and ignores proxies named in the environment.
// Hop-by-hop fields and credentials for the proxy are removed in both directions.
//
// A route can have a tunnel inspected (inspect.go). The proxy then terminates the client's TLS, and
// handles each request inside as it handles plain requests, except that the destination is always
// the tunnel's and that Upgrade works.
//
// A server cannot be restarted. Its lifecycle is:
//
//	New ──▶ Serve (any number of listeners) ──▶ Shutdown: no new connections
//	                                             │ what runs may finish
//	                                             ▼ until the context ends
//	                                            all closed, no goroutine left
//
// Every [message.Failure] has a short text and a Proxy-Status field (RFC 9209), by which a crawler
// tells the proxy's own 403 from the destination's:
//
//	400  malformed target or request, or ambiguous framing
//	403  destination refused by policy; client address not allowed
//	405  TRACE
//	407  no or wrong credentials (never relayed from a destination)
//	431  header too large
//	502  destination not reachable, or its response was not HTTP
//	503  too many connections
//	504  destination silent or too slow to connect
//
// Limits: only HTTP/1.x is supported. Upgrade is removed, so WebSockets need CONNECT. NTLM and
// Negotiate need CONNECT too, because clients share the connections that carry plain requests. A
// client that closes its connection cannot be told from one that only half-closes it, so its
// request goes on until the response arrives or the idle timeout passes.
package forwardproxy
