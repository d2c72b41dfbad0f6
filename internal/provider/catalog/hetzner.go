package catalog

func hetzner() Type {
	return Type{
		Name: "hetzner",
		Causes: Causes{
			Unanswered: cloudFirewall,
			Log: cloudInitLog +
				" in the server's web console, after resetting its root password in the Hetzner Console" +
				seeLogGuide,
		},
		Cloud: &Cloud{
			MachineType:  "cx23",
			ExamplePlace: func(Block) string { return "fsn1" },
			Setup:        tokenSetup("project", "HCLOUD_ENDPOINT", "HCLOUD_TOKEN"),
		},
	}
}
