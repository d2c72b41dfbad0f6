// Package image runs the all-in-one image in Podman. Where Podman cannot start a container, it
// unpacks the image and starts its entry point in namespaces. Run make test-image as root.
package image
