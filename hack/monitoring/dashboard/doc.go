// Package dashboard describes the Grafana dashboards and writes them as JSON.
//
// The description is what people edit: overview.go, and one file per row of the internals. The files in
// config/monitoring/dashboard, which people import, are generated from it:
//
//	go test ./hack/monitoring/dashboard -run TestTheFileIsUpToDate -update
//
// What is read back for a run, with Parse, are those files, so that what is proved is what people import.
package dashboard
