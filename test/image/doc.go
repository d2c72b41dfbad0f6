// Package image runs the all-in-one image without a container engine: it unpacks the image and starts its entry point in
// namespaces. Run make test-image as root.
package image
