// Package local runs proxies as processes on the operator's own host, each with its own listen and
// exit address.
//
// Each instance consists of a few files in the state directory, named after the instance:
//
//	proxy-….json   the state file (type record): ownership labels, addresses and identity. Written first, removed last, never changed.
//	proxy-….auth   the credentials, if the proxy requires any
//	proxy-….pem    the certificate and key, if the proxy uses TLS
//	proxy-….log    the output of the process
//
// The proxy process holds a lock on its state file for as long as it runs (see package
// instancelock). The kernel therefore knows whether the instance runs and under which pid, and that
// information is never stale. An instance whose state file is not locked is Stopped. If a process
// other than the instance's proxy holds the lock, the instance is Unknown and that process is left
// alone. Proxy processes run in their own sessions and outlive the operator. A process exits by
// itself when its state file is removed.
//
// Calls that add or remove state files lock the directory exclusively, and calls that read them
// take a shared lock. So two operator processes that share a directory cannot assign the same pool
// address twice or see a partly created instance. The directory is opened once. If its path later
// leads to a different directory, calls fail instead of reporting instances as absent.
package local
