// Package connlimit limits the connections of an HTTP server, so that unauthenticated clients
// cannot lock other clients out. It limits the total number of connections, the number of
// connections that have not authenticated yet (called "unproven" in the code), and the number of
// header lines that an unauthenticated connection may send.
//
// A server uses it with
//
//	l := connlimit.New(listener, connlimit.Options{Most: 100})
//	server.ConnState, server.ConnContext = l.State, l.Context
//	server.Serve(l)
//
// and its authentication handler calls connlimit.Of(request).Prove() when a request has authenticated.
package connlimit
