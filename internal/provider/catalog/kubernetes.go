package catalog

func kubernetes() Type {
	return Type{
		Name:               "kubernetes",
		Instance:           Pod,
		Free:               true,
		UpdatesCredentials: true,
		Causes: Causes{
			Unanswered: "a NetworkPolicy drops the packets; check that it admits the operator's Pod",
			Log:        "the log of the proxy's Pod",
		},
	}
}
