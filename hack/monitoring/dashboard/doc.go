// Package dashboard describes the Grafana dashboards and writes them as JSON.
//
// To change a dashboard, edit overview.go, or the file for one row of the internals dashboard. Then
// regenerate the files in config/monitoring/dashboard, which users import:
//
//	go test ./hack/monitoring/dashboard -run TestTheFileIsUpToDate -update
//
// Tests read the generated files back with Parse, so that they check exactly what users import.
package dashboard
