// Package docs checks the documentation against the rest of the repository. Links and anchors must
// resolve, and every flag, metric, condition, reason, field, variable, Make target and file that a
// page names must exist. The tests apply manifests to a real API server, build provider
// configurations and parse JSON. The subpackage walk runs the commands of the guides.
//
// Names are recognized by how they look on the page. If another program's name looks like one of
// ours, list it in foreign_test.go.
package docs
