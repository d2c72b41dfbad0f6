package main

const cloudTests = "./test/clouds"

// cloudMutants break the rules that cloudvm and the drivers for AWS, DigitalOcean and Hetzner add
// to those in gcpMutants.
func cloudMutants() []mutant {
	return []mutant{
		{rule: "R2", what: "a creation is repeated on a cloud that cannot recognize it", file: "internal/controller/proxy/create.go",
			from: "ok && s.SendsOnce() {", to: "ok && s.SendsOnce() && false {",
			pkg: "./test/crash", test: "TestClouds_CrashDuringAnInvisibleCreationMakesOneMachine"},
		{rule: "R2", what: "aws: a repeated creation has a new token", file: "internal/providers/aws/create.go",
			from: "ClientToken: new(provider.CreateToken(req.UID, ref.Attempt)), ", to: "",
			pkg: cloudTests, test: "TestAWS_RepeatedCreateWithOtherParametersMakesNoSecondInstance"},
		{rule: "R3", what: "cloudvm: a paused create sends late", file: cloudvmDir + "create.go",
			from: "closed != nil {", to: "closed != nil && false {",
			pkg: cloudTests, test: "TestConformance_AtOnce"},
		{rule: "R5", what: "cloudvm: the clock is read after the cloud", file: cloudvmDir + "get.go",
			from: "confirmed := passed ||", to: "confirmed := passed || p.window.Passed(ref) ||",
			pkg: cloudTests, test: "TestConformance_AtOnce"},
		{rule: "R5", what: "cloudvm: changed credentials are not verified", file: cloudvmDir + "api.go",
			from: "last == nil || *last != c {", to: "last == nil {",
			pkg: cloudTests, test: "TestCredentials_OfAnotherAccountNeverShowAbsence"},
		{rule: "R5", what: "aws: a response without a list is an empty list", file: "internal/providers/aws/instances.go",
			from: "err == nil && out.Reservations == nil {", to: "false {",
			pkg: cloudTests, test: "TestGet_ResponseThatIsNoListIsNotAbsence"},
		{rule: "R5", what: "aws: an instance is created outside the zone of its ID", file: "internal/providers/aws/create.go",
			from: "AvailabilityZone) != zone {", to: "AvailabilityZone) == \"\" {",
			pkg: cloudTests, test: "TestAWS_SubnetInAnotherZoneIsRejected"},
		{rule: "R7", what: "cloudvm: a twin survives the deletion", file: cloudvmDir + "delete.go",
			from: "range machines {", to: "range machines[last:] {",
			pkg: cloudTests, test: "TestTwins_AreOneFailedInstanceAndAreDeletedTogether"},
		{rule: "R7", what: "cloudvm: a twin goes unnoticed", file: cloudvmDir + "merge.go",
			from: "if live > 1 {", to: "if live > 2 {",
			pkg: cloudTests, test: "TestTwins_AreOneFailedInstanceAndAreDeletedTogether"},
		{rule: "R12", what: "aws: a copy with the same tags is deleted", file: "internal/providers/aws/instances.go",
			from: "inst.Marks = provider.Marks{} }", to: "_ = inst }",
			pkg: cloudTests, test: "TestAWS_CopyWithTheSameTagsIsForeign"},
		{rule: "R12", what: "digitalocean: the tag of an invisible Droplet is deleted", file: "internal/providers/digitalocean/sweep.go",
			from: "since = d.window.Clock.Now()", to: "since = time.Time{}",
			pkg: cloudTests, test: "TestDigitalOcean_SweepDeletesOnlyTagsOfDropletsThatAreGone"},
		{rule: "R23", what: "cloudvm: a machine is created although its firewall is wrong", file: cloudvmDir + "provider.go",
			from: "time.Minute)\n\t\tif err != nil {", to: "time.Minute)\n\t\tif err != nil && id != \"\" {",
			pkg: cloudTests, test: "TestFirewall_IsCreatedAttachedAndCorrected"},
	}
}
