package catalog

func kvm() Type {
	return Type{
		Name: "kvm",
		Free: true,
		Causes: Causes{
			Unanswered: firewallOrRoute,
			Log:        "the VM's console with virsh console, or " + cloudInitLog + " with virt-cat" + seeLogGuide,
		},
	}
}
