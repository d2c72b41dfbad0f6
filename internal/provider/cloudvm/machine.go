package cloudvm

import (
	"fmt"
	"net/netip"
	"regexp"
	"strconv"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

const (
	// LabelPrefix begins every label of the operator. Labels in the configuration must not use it.
	LabelPrefix = "proxy-operator-"
	// LabelPort holds the port that the proxy listens on.
	LabelPort = LabelPrefix + "port"
)

// Labels returns the labels to set in the request that creates a machine: the ownership labels and
// the port.
func Labels(owner provider.Owner, req provider.CreateRequest, ref provider.Ref) map[string]string {
	labels := owner.MarksFor(req, ref).ToMap()
	labels[LabelPort] = strconv.Itoa(int(req.Port))
	return labels
}

// Describe completes inst, whose ID, Identity, CreatedAt and State are set, with the machine's
// labels and public address.
func Describe(inst provider.Instance, labels map[string]string, address string) provider.Instance {
	inst.Marks, _ = provider.MarksFromMap(labels)
	if inst.State != provider.StateRunning {
		return inst
	}

	port, portErr := strconv.ParseUint(labels[LabelPort], 10, 16)
	ip, ipErr := netip.ParseAddr(address)
	switch {
	case ipErr != nil || ip.IsUnspecified():
		inst.State, inst.Message = provider.StateProvisioning, "the machine is running but has no public address"
	case portErr != nil || port == 0:
		inst.State, inst.Message = provider.StateUnknown, "the machine's label "+LabelPort+" is not a port"
	default:
		inst.IP, inst.ExitAddress, inst.Port = ip.String(), ip.String(), int32(port)
	}
	return inst
}

var machineName = regexp.MustCompile(`^proxy-[a-z2-7]{16}$`)

// NameIn returns the machine name in an ID that consists of scope and a name, or an error for
// Driver.InScope.
func NameIn(scope, id string) (string, error) {
	name, ok := strings.CutPrefix(id, scope)
	if !ok || !machineName.MatchString(name) {
		return "", fmt.Errorf("the ID does not identify a machine of this operator in %s",
			strings.TrimSuffix(scope, "/"))
	}
	return name, nil
}

// CheckField returns an error for Driver.Plan unless the value of the Proxy's field has the given form.
func CheckField(field, value string, form *regexp.Regexp, example string) error {
	switch {
	case form.MatchString(value):
		return nil
	case value == "":
		return fmt.Errorf("%s is missing: want a value such as %s", field, example)
	}
	return fmt.Errorf("%s %q is not valid: want a value such as %s", field, value, example)
}

// CheckNoZone rejects a zone on a cloud that has only regions.
func CheckNoZone(at provider.Placement) error {
	if at.Zone != "" {
		return fmt.Errorf("placement.zone %q is not supported by this cloud; use placement.region", at.Zone)
	}
	return nil
}
