package gcpemulator

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"

	"cloud.google.com/go/compute/apiv1/computepb"
	"google.golang.org/protobuf/proto"
)

// fillInstance sets the fields of an instance that the server fills in.
func (c *call) fillInstance(in *instance) {
	pb := in.pb
	pb.Id, pb.Kind = new(c.number()), new("compute#instance")
	pb.CreationTimestamp = new(stamp(c.now))
	pb.SelfLink = new(base + in.path())
	pb.Zone = new(c.project.link("zones", c.zone))
	pb.MachineType = new(base + c.project.resolve(pb.GetMachineType()))
	pb.CpuPlatform = new("Intel Broadwell")
	pb.Fingerprint = new(fingerprint(pb.GetName()))
	pb.LabelFingerprint = new(fingerprint(pb.GetLabels()))

	if pb.Metadata == nil {
		pb.Metadata = &computepb.Metadata{}
	}
	pb.Metadata.Kind = new("compute#metadata")
	pb.Metadata.Fingerprint = new(fingerprint(pb.GetMetadata()))

	if pb.Tags == nil {
		pb.Tags = &computepb.Tags{}
	}
	pb.Tags.Fingerprint = new(fingerprint(pb.GetTags().GetItems()))

	if pb.Scheduling == nil {
		pb.Scheduling = &computepb.Scheduling{}
	}
	pb.Scheduling.ProvisioningModel = orString(pb.Scheduling.ProvisioningModel, "STANDARD")
	spot := pb.Scheduling.GetProvisioningModel() == "SPOT"
	pb.Scheduling.OnHostMaintenance = orString(pb.Scheduling.OnHostMaintenance, map[bool]string{true: "TERMINATE", false: "MIGRATE"}[spot])
	if pb.Scheduling.AutomaticRestart == nil {
		pb.Scheduling.AutomaticRestart = new(!spot)
	}

	for i, nic := range pb.GetNetworkInterfaces() {
		nic.Name, nic.Kind = new("nic"+string(rune('0'+i))), new("compute#networkInterface")
		nic.Network = new(base + c.project.resolve(*orString(nic.Network, "global/networks/default")))
		for _, access := range nic.GetAccessConfigs() {
			access.Kind = new("compute#accessConfig")
			access.Name, access.Type = orString(access.Name, "External NAT"), orString(access.Type, "ONE_TO_ONE_NAT")
		}
	}
}

// orString returns s, or a pointer to def if s is nil or empty.
func orString(s *string, def string) *string {
	if s == nil || *s == "" {
		return &def
	}
	return s
}

// fingerprint returns a hash that changes whenever v does.
func fingerprint(v any) string {
	text := fmt.Append(nil, v)
	if message, ok := v.(proto.Message); ok {
		// A message that was decoded from JSON can always be encoded.
		text, _ = proto.MarshalOptions{Deterministic: true}.Marshal(message)
	}
	sum := sha256.Sum256(text)
	return base64.URLEncoding.EncodeToString(sum[:8])
}

// giveAddresses assigns the instance's addresses. It returns false if no external address is left.
func (c *call) giveAddresses(in *instance) (ok bool) {
	in.internalIP = c.Emulator.nextInternalIP()
	if !external(in.pb) {
		return true
	}
	in.externalIP, ok = c.Emulator.takeExternalIP()
	return ok
}

// external reports whether the instance requests an external address.
func external(pb *computepb.Instance) bool {
	return len(pb.GetNetworkInterfaces()) > 0 && len(pb.GetNetworkInterfaces()[0].GetAccessConfigs()) > 0
}
