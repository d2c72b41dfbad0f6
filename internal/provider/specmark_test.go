package provider_test

import (
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

func wholeInput() provider.SpecInput {
	return provider.SpecInput{
		UID:       "5f0e7c1a-0000-4000-8000-000000000001",
		Placement: provider.Placement{Region: "r", Zone: "r-a", MachineType: "small", Image: "debian"},
		Port:      3128,
		Template:  "#cloud-config\n# ${PROXY_PORT} ${PROXY_USERNAME} ${PROXY_PASSWORD}\n",
		Values:    map[string]string{"PROXY_PORT": "3128", "PROXY_USERNAME": "crawler", "PROXY_PASSWORD": "first"},

		CredentialRevision: "0123456789abcdef",
	}
}

// marksInUse returns the spec hashes of wholeInput in each version, with the current version last.
// Existing instances are labelled with such hashes, so never change a value here. Add a version instead.
func marksInUse() []string { return []string{"v1-f357d3d1727ae55b", "v2-199d37a6c6771d21"} }

func TestAnUpgradeChangesNoMark(t *testing.T) {
	t.Parallel()
	marks := marksInUse()
	if got := provider.SpecMark(wholeInput()); got != marks[len(marks)-1] {
		t.Errorf("new marks are %s, want %s", got, marks[len(marks)-1])
	}

	for _, mark := range append(marks, "v99-of-a-newer-operator") {
		if !provider.SameSpec(mark, wholeInput()) {
			t.Errorf("an instance with %s would be replaced", mark)
		}
	}
}

func TestEveryVersionOfMarksSeesEveryChange(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*provider.SpecInput){
		"UID":          func(in *provider.SpecInput) { in.UID += "0" },
		"region":       func(in *provider.SpecInput) { in.Placement.Region = "s" },
		"zone":         func(in *provider.SpecInput) { in.Placement.Zone = "r-b" },
		"machine type": func(in *provider.SpecInput) { in.Placement.MachineType = "large" },
		"image":        func(in *provider.SpecInput) { in.Placement.Image = "ubuntu" },
		"a border":     func(in *provider.SpecInput) { in.Placement.Region, in.Placement.Zone = "rr", "-a" },
		"port":         func(in *provider.SpecInput) { in.Port, in.Values["PROXY_PORT"] = 8080, "8080" },
		"template":     func(in *provider.SpecInput) { in.Template += "\n" },
		"credentials": func(in *provider.SpecInput) {
			in.CredentialRevision, in.Values["PROXY_PASSWORD"] = "other", "second"
		},
	} {
		in := wholeInput()
		change(&in)
		for _, mark := range marksInUse() {
			if provider.SameSpec(mark, in) {
				t.Errorf("%s does not see a change of %s", mark, name)
			}
		}
	}
}
