package main

const (
	gcpDir     = "internal/providers/gcp/"
	cloudvmDir = "internal/provider/cloudvm/"
)

// gcpMutants break the rules of the provider contract in the gcp provider, and in cloudvm, on which
// it is built. The mutant for R23 is in providerMutants.
func gcpMutants() []mutant {
	return []mutant{
		{rule: "R4", what: "gcp: create succeeds on another attempt", file: cloudvmDir + "create.go",
			from: "	if m.Marks.Attempt != ref.Attempt {", to: "	if m.Marks.Attempt < 0 {",
			pkg: gcpTests, test: "TestConforms", sub: "/at_once"},
		{rule: "R5", what: "gcp: a missing VM is absent at once", file: cloudvmDir + "get.go",
			from: "	confirmed := passed || found.Ended", to: "	confirmed := passed || true",
			pkg: gcpTests, test: "TestConforms", sub: "/at_once"},
		{rule: "R5", what: "gcp: a VM is absent while its insert runs", file: cloudvmDir + "get.go",
			from: "	case found.Creating:", to: "	case found.Creating && !confirmed:",
			pkg: gcpTests, test: "TestNothingIsAbsentWhileItsCreationRuns"},
		{rule: "R6", what: "gcp: an ID outside the scope is not found", file: cloudvmDir + "protocol.go",
			from: "provider.Wrap(provider.ErrPermanent, string(op), name, id,", to: "provider.Wrap(provider.ErrNotFound, string(op), name, id,",
			pkg: gcpTests, test: "TestConforms", sub: "/at_once"},
		{rule: "R7", what: "gcp: delete ignores the attempt", file: cloudvmDir + "delete.go",
			from: "return m.Marks.Attempt != ref.Attempt }", to: "return false }",
			pkg: gcpTests, test: "TestConforms", sub: "/at_once"},
		{rule: "R7", what: "gcp: delete ignores the identity", file: cloudvmDir + "delete.go",
			from: `ref.Identity == "" || m.Identity == ref.Identity`, to: "true",
			pkg: gcpTests, test: "TestConforms", sub: "/at_once"},
		{rule: "R7", what: "gcp: delete addresses the VM by name", file: gcpDir + "delete.go",
			from: "p.api.deleteInstance(ctx, at.zone, id, token)", to: "p.api.deleteInstance(ctx, at.zone, at.name, token)",
			pkg: gcpTests, test: "TestConforms", sub: "/at_once/delete-is-bound-to-what-it-saw"},
		{rule: "R12", what: "gcp: delete removes a foreign VM", file: cloudvmDir + "protocol.go",
			from: "ref.UID); why != nil {", to: "ref.UID); why != nil && op != OpDelete {",
			pkg: gcpTests, test: "TestConforms", sub: "/at_once"},
		{rule: "R12", what: "gcp: create adopts a foreign VM", file: cloudvmDir + "protocol.go",
			from: "ref.UID); why != nil {", to: "ref.UID); why != nil && op != OpCreate {",
			pkg: gcpTests, test: "TestConforms", sub: "/at_once"},
		{rule: "R12", what: "gcp: a foreign firewall rule is overwritten", file: gcpDir + "firewall.go",
			from: "	case found.Description != p.ruleMarks():", to: "	case false:",
			pkg: gcpTests, test: "TestSomebodyElsesRule"},
	}
}
