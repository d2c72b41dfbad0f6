// Package overlap keeps two installations that watch the same namespace from overwriting each other's
// status without end. That is a misconfiguration, but an easy one: the default installation watches
// every namespace.
//
// The installations share no lock, and the status does not name its writer. So each one notices
// changes of a status that it has not made, and then leaves the object to the other.
// What counts as evidence depends on the object:
//
//	The object                                    This installation
//	has a provider and instances that it manages  never gives way, and does not ask the Guard
//	needs a provider or an instance of another    writes only after the status has been quiet, and
//	                                              gives way at the first sign of an owner
//	needs neither, like a Site                    gives way once it has been overwritten several times
//
// Nobody answers for a mistyped provider or for the instances of a removed installation, so those are
// still reported, a few seconds later. An owner is forgotten once it leaves a new spec unobserved, and
// a contested object is tried again later, so a wrong guess costs only a late status.
package overlap
