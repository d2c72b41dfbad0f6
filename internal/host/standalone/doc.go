// Package standalone runs the whole system on one host, as epx up does: etcd, kube-apiserver, the
// operator and the gateway are children of one supervisor, and all their state is in one data directory.
//
// The supervisor holds a lock on the directory for as long as it runs, and its children die with
// it. The proxies of the local provider are the operator's children and outlive all of them.
package standalone
