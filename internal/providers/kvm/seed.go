package kvm

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/kdomanski/iso9660"
	"sigs.k8s.io/yaml"
)

const (
	// maxCloudInit limits the user-data, in bytes. It allows for the largest Kubernetes Secret
	// after its placeholders are expanded.
	maxCloudInit = 2 << 20
	seedLabel    = "cidata"

	// agentVendorData is the cloud-init vendor data that installs the QEMU guest agent. cloud-init
	// merges the user-data over it.
	agentVendorData = "#cloud-config\npackages: [qemu-guest-agent]\nruncmd:\n- [systemctl, start, qemu-guest-agent]\n"
)

// seedISO returns an ISO 9660 image for cloud-init's NoCloud data source. The instance-id stays the
// same for the life of a domain, so a guest that reboots does not run its user-data again.
//
// The ISO library stages the files in a private temporary directory, which is removed before
// seedISO returns.
func seedISO(instanceID, hostname, userData string, agent bool) (image []byte, err error) {
	meta, err := yaml.Marshal(map[string]string{"instance-id": instanceID, "local-hostname": hostname})
	if err != nil {
		return nil, err
	}

	w, err := iso9660.NewWriter()
	if err != nil {
		return nil, seedError(err)
	}
	defer func() {
		if e := w.Cleanup(); err == nil && e != nil {
			image, err = nil, seedError(e)
		}
	}()

	files := map[string]string{"meta-data": string(meta), "user-data": userData}
	if agent {
		files["vendor-data"] = agentVendorData
	}

	for _, name := range sorted(files) {
		if err := w.AddFile(strings.NewReader(files[name]), name); err != nil {
			return nil, seedError(err)
		}
	}

	var out bytes.Buffer
	if err := w.WriteTo(&out, seedLabel); err != nil {
		return nil, seedError(err)
	}
	return out.Bytes(), nil
}

// seedError wraps err without the path of the staging directory, which is random and would make the
// message differ each time.
func seedError(err error) error {
	if e, ok := errors.AsType[*os.PathError](err); ok {
		return fmt.Errorf("building the cloud-init seed in the temporary directory %s: %s: %w",
			os.TempDir(), e.Op, e.Err)
	}
	return fmt.Errorf("building the cloud-init seed: %w", err)
}
