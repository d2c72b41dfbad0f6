// Package registry turns the providers' configuration file into named, running providers.
//
// The file uses a strict subset of YAML, so that mistakes are reported and not silently misread:
//
//	providers:
//	- name: exits-eu              # DNS-1123 label, unique; spec.provider of a Proxy names it
//	  type: local                 # one of the types the operator was built with
//	  maxInstances: 200           # 0 to 1000000; 0 or absent: no cap
//	  namespaces: [crawlers]      # who may use it; empty or absent: every namespace
//	  local:                      # the block of the entry's own type, and of no other; absent means {}
//	    ...
//
// Unknown, repeated and wrongly cased keys are errors, as are anchors, aliases, merge keys,
// explicit tags and a second document. An empty file is an error too, because a truncated file must
// not be read as "no providers", which is written `providers: []`. All problems are reported
// together, one per line, each with the line number, the provider and the key.
package registry
