// Package isolation runs a program in a Sandbox with its own Linux namespaces, directory and
// cgroups. Processes, mounts, interfaces and firewall rules belong to the namespaces, so they
// disappear when the sandbox's first process exits for any reason. Only the directory and any
// cgroups remain, and they share one name. The process that created the sandbox removes them. If
// that process was killed, Sweep removes them in the next run.
package isolation
