package catalog

func digitalOcean() Type {
	return Type{
		Name: "digitalocean",
		Causes: Causes{
			Unanswered: cloudFirewall,
			Log: cloudInitLog +
				" in the Droplet's Recovery Console, after resetting its root password in the control panel" +
				seeLogGuide,
		},
		Cloud: &Cloud{
			MachineType:  "s-1vcpu-1gb",
			ExamplePlace: func(Block) string { return "fra1" },
			Setup:        tokenSetup("team", "DIGITALOCEAN_API_URL", "DIGITALOCEAN_ACCESS_TOKEN", "DIGITALOCEAN_TOKEN"),
		},
	}
}
