package catalog

func local() Type {
	return Type{
		Name:               "local",
		Instance:           Process,
		Free:               true,
		UpdatesCredentials: true,
		Causes: Causes{
			Unanswered: "this host's firewall drops the packets, or the process hangs",
			Log:        "the proxy's log in the provider's stateDir",
		},
	}
}
