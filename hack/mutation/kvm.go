package main

// kvmMutants break the rules that every provider must implement itself, in the kvm provider.
func kvmMutants() []mutant {
	return []mutant{
		{rule: "R4", what: "kvm: create succeeds on another attempt", file: kvmDir + "look.go",
			from: "	if f.marks.Attempt != ref.Attempt {", to: "	if f.marks.Attempt < 0 {",
			pkg: kvmTests, test: "TestConforms"},
		{rule: "R5", what: "kvm: a missing domain is absent at once", file: kvmDir + "get.go",
			from: "	case !passed:", to: "	case false:",
			pkg: kvmTests, test: "TestConforms"},
		{rule: "R6", what: "kvm: an ID outside the scope is not found", file: kvmDir + "place.go",
			from: "provider.Wrap(provider.ErrPermanent, op, p.name, id,", to: "provider.Wrap(provider.ErrNotFound, op, p.name, id,",
			pkg: kvmTests, test: "TestConforms"},
		{rule: "R7", what: "kvm: delete ignores the attempt", file: kvmDir + "delete.go",
			from: "strange == nil && f.marks.Attempt == ref.Attempt {", to: "strange == nil {",
			pkg: kvmTests, test: "TestConforms"},
		{rule: "R7", what: "kvm: delete ignores the identity", file: kvmDir + "delete.go",
			from: ` || ref.Identity != "" && ref.Identity != domainUUID(p.owner, ref.UID, ref.Attempt).String() {`, to: " {",
			pkg: kvmTests, test: "TestConforms"},
		{rule: "R12", what: "kvm: delete removes a foreign domain", file: kvmDir + "delete.go",
			from: "strange = p.strange(h, f, ref.UID); strange == nil", to: "strange = nil; strange == nil",
			pkg: kvmTests, test: "TestConforms"},
		{rule: "R12", what: "kvm: create adopts a foreign domain", file: kvmDir + "look.go",
			from: "	if err := p.strange(h, f, ref.UID); err != nil {", to: "	if err := error(nil); err != nil {",
			pkg: kvmTests, test: "TestConforms"},
		{rule: "R23", what: "kvm: a guest without credentials or clients is accepted", file: kvmDir + "plan.go",
			from: "	if err := p.checkOpen(req); err != nil {", to: "	if err := error(nil); err != nil {",
			pkg: kvmTests, test: "TestRequestsThatAreRefused"},
	}
}
