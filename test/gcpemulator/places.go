package gcpemulator

import (
	"maps"
	"slices"

	"cloud.google.com/go/compute/apiv1/computepb"
	"google.golang.org/protobuf/proto"
)

// getProject serves https://cloud.google.com/compute/docs/reference/rest/v1/projects/get
func getProject(c *call) (proto.Message, error) {
	p := c.project
	return &computepb.Project{
		Kind: new("compute#project"), Id: &p.number, Name: &p.id, SelfLink: new(base + "projects/" + p.id),
		DefaultServiceAccount: new("emulator@" + p.id + ".iam.gserviceaccount.com"), XpnProjectStatus: new("UNSPECIFIED_XPN_PROJECT_STATUS"),
	}, nil
}

func (c *call) zonePB(zone string) *computepb.Zone {
	return &computepb.Zone{
		Kind: new("compute#zone"), Name: &zone, Status: new("UP"),
		Region:   new(c.project.link("regions", c.opts.Zones[zone])),
		SelfLink: new(c.project.link("zones", zone)),
	}
}

// getZone serves https://cloud.google.com/compute/docs/reference/rest/v1/zones/get. Unlike other
// methods, it reports an unknown zone as a missing resource.
func getZone(c *call) (proto.Message, error) {
	if _, ok := c.opts.Zones[c.zone]; !ok {
		return nil, errNotFound(c.project.path("zones", c.zone))
	}
	return c.zonePB(c.zone), nil
}

// listZones serves https://cloud.google.com/compute/docs/reference/rest/v1/zones/list
func listZones(c *call) (proto.Message, error) {
	var items []item
	for zone := range c.opts.Zones {
		items = append(items, item{"", zone, "", func() proto.Message { return c.zonePB(zone) }})
	}

	p, err := c.paginate(items)
	if err != nil {
		return nil, err
	}
	return &computepb.ZoneList{
		Kind: new("compute#zoneList"), NextPageToken: p.next, Items: resources[*computepb.Zone](p.items),
	}, nil
}

// regionPB returns a region with its quotas and their usage.
func (c *call) regionPB(region string) *computepb.Region {
	r := &computepb.Region{
		Kind: new("compute#region"), Name: &region, Status: new("UP"),
		SelfLink: new(c.project.link("regions", region)),
	}
	for _, zone := range slices.Sorted(maps.Keys(c.opts.Zones)) {
		if c.opts.Zones[zone] == region {
			r.Zones = append(r.Zones, c.project.link("zones", zone))
		}
	}

	used, limits := c.usage(c.project, region), c.limitsOf(c.project, region)
	for _, metric := range slices.Sorted(maps.Keys(limits)) {
		r.Quotas = append(r.Quotas, &computepb.Quota{
			Metric: &metric, Limit: new(limits[metric]), Usage: new(used[metric]),
		})
	}
	return r
}

// getRegion serves https://cloud.google.com/compute/docs/reference/rest/v1/regions/get
func getRegion(c *call) (proto.Message, error) {
	for _, region := range c.opts.Zones {
		if region == c.resource {
			return c.regionPB(region), nil
		}
	}
	return nil, errNotFound(c.project.path("regions", c.resource))
}

// listRegions serves https://cloud.google.com/compute/docs/reference/rest/v1/regions/list
func listRegions(c *call) (proto.Message, error) {
	regions := map[string]bool{}
	for _, region := range c.opts.Zones {
		regions[region] = true
	}

	var items []item
	for region := range regions {
		items = append(items, item{"", region, "", func() proto.Message { return c.regionPB(region) }})
	}

	p, err := c.paginate(items)
	if err != nil {
		return nil, err
	}
	return &computepb.RegionList{
		Kind: new("compute#regionList"), NextPageToken: p.next, Items: resources[*computepb.Region](p.items),
	}, nil
}

// getMachineType serves https://cloud.google.com/compute/docs/reference/rest/v1/machineTypes/get
func getMachineType(c *call) (proto.Message, error) {
	cpus, ok := c.opts.MachineTypes[c.resource]
	if !ok {
		return nil, errNotFound(c.project.path("zones", c.zone, "machineTypes", c.resource))
	}
	return &computepb.MachineType{
		Kind: new("compute#machineType"), Name: &c.resource, Zone: &c.zone,
		GuestCpus: new(int32(cpus)), MemoryMb: new(int32(cpus) * 4096),
		SelfLink: new(c.project.link("zones", c.zone, "machineTypes", c.resource)),
	}, nil
}

// getImage serves https://cloud.google.com/compute/docs/reference/rest/v1/images/get
func getImage(c *call) (proto.Message, error) { return c.imagePB("images/" + c.resource) }

// getFamily serves https://cloud.google.com/compute/docs/reference/rest/v1/images/getFromFamily
func getFamily(c *call) (proto.Message, error) { return c.imagePB("images/family/" + c.resource) }

func (c *call) imagePB(ref string) (proto.Message, error) {
	path := "projects/" + c.projectID + "/global/" + ref
	image := c.image(path)
	if image == nil {
		return nil, errNotFound(path)
	}

	return &computepb.Image{
		Kind: new("compute#image"), Name: &image.Name, Family: &image.Family, Status: new("READY"),
		SelfLink: new(base + "projects/" + image.Project + "/global/images/" + image.Name), DiskSizeGb: proto.Int64(defaultSizeGB),
	}, nil
}
