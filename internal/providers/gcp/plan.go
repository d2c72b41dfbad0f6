package gcp

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
)

const (
	// metadataKey is where cloud-init looks for user-data.
	metadataKey = "user-data"
	// maxMetadataValue is the maximum size of a metadata value in bytes. See
	// https://cloud.google.com/compute/docs/metadata/overview.
	maxMetadataValue = 256 << 10
)

// Plan checks req and returns projects/<project>/zones/<zone>/instances/<name>.
func (p driver) Plan(req provider.CreateRequest) (string, error) {
	return p.planned(req).String(), cmp.Or(p.checkIdentity(req), p.checkPlace(req.Placement),
		checkMachineType(req.Placement), cloudvm.CheckUserData(req.CloudInit, maxMetadataValue))
}

func (p *Provider) planned(req provider.CreateRequest) place {
	return place{p.config.Project, req.Placement.Zone, req.Name}
}

func (p *Provider) checkIdentity(req provider.CreateRequest) error {
	switch {
	case req.UID == "" || !labelValue.MatchString(req.UID):
		return fmt.Errorf("uid %q is not a valid label value", req.UID)
	case !labelValue.MatchString(req.Spec):
		return fmt.Errorf("spec hash %q is not a valid label value", req.Spec)
	}
	return nil
}

func (p *Provider) checkPlace(at provider.Placement) error {
	switch {
	case at.Zone == "" && zoneName.MatchString(at.Region):
		return fmt.Errorf("placement.zone is missing; placement.region %q is a zone", at.Region)
	case at.Zone == "":
		return errors.New("placement.zone is missing: want a zone such as europe-west3-a")
	case regionName.MatchString(at.Zone):
		return fmt.Errorf("placement.zone %q is a region; want one of its zones, such as %s-b", at.Zone, at.Zone)
	case !zoneName.MatchString(at.Zone):
		return fmt.Errorf("placement.zone %q is not a zone such as europe-west3-a", at.Zone)
	case at.Region != "" && at.Region != regionOf(at.Zone):
		return fmt.Errorf("placement.region %q does not contain placement.zone %q", at.Region, at.Zone)
	case !p.inRegions(at.Zone):
		return fmt.Errorf("placement.zone %q is outside the regions of provider %s: %s",
			at.Zone, p.name, strings.Join(p.config.Regions, ", "))
	}
	return nil
}

func checkMachineType(at provider.Placement) error {
	switch {
	case at.MachineType == "":
		return errors.New("placement.machineType is missing: want one such as e2-micro")
	case !resourceName.MatchString(at.MachineType):
		return fmt.Errorf("placement.machineType %q is not a name such as e2-micro", at.MachineType)
	case at.Image == "":
		return errors.New("placement.image is missing: want one such as projects/ubuntu-os-cloud/global/images/family/ubuntu-2404-lts-amd64")
	case !resourceURL.MatchString(at.Image):
		return fmt.Errorf("placement.image %q is not a full or partial image URL", at.Image)
	}
	return nil
}
