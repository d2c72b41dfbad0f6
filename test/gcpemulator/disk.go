package gcpemulator

import (
	"strconv"
	"time"

	"cloud.google.com/go/compute/apiv1/computepb"
	"google.golang.org/protobuf/proto"
)

const defaultSizeGB = 10

// disk is a persistent disk. The emulator creates disks only together with an instance.
type disk struct {
	project     *project
	zone, name  string
	pb          *computepb.Disk
	createdWith *instance // the instance that the disk was created with
	user        *instance // the instance that the disk is attached to
	auto        bool      // whether the disk is deleted together with user
	goneAt      time.Time
}

func (d *disk) key() string { return d.zone + "/" + d.name }

// diskName returns the name of a new disk. A boot disk is named after its instance, unless the
// request sets disks[].initializeParams.diskName:
// https://cloud.google.com/compute/docs/reference/rest/v1/instances/insert
func diskName(in *instance, i int, attached *computepb.AttachedDisk) string {
	if name := attached.GetInitializeParams().GetDiskName(); name != "" {
		return name
	}
	if i == 0 {
		return in.name
	}
	return in.name + "-" + strconv.Itoa(i)
}

// addDisks creates the disks that the instance requests.
func (c *call) addDisks(in *instance) {
	for i, attached := range in.pb.GetDisks() {
		params := attached.GetInitializeParams()
		if params == nil {
			continue
		}

		d := &disk{
			project: c.project, zone: c.zone, name: diskName(in, i, attached),
			createdWith: in, user: in, auto: attached.GetAutoDelete(),
		}
		size := sizeOf(params)
		d.pb = &computepb.Disk{
			Id: new(c.number()), Kind: new("compute#disk"), Name: &d.name,
			CreationTimestamp: new(stamp(c.now)), SizeGb: &size, Labels: params.GetLabels(),
			LabelFingerprint: new(fingerprint(params.GetLabels())), Status: new("READY"),
			SelfLink: new(c.project.link("zones", c.zone, "disks", d.name)),
			Zone:     new(c.project.link("zones", c.zone)),
			Type:     new(base + c.project.resolve(*orString(params.DiskType, "zones/"+c.zone+"/diskTypes/pd-standard"))),
		}
		if image := c.image(c.project.resolve(params.GetSourceImage())); image != nil {
			d.pb.SourceImage = new(base + "projects/" + image.Project + "/global/images/" + image.Name)
		}
		c.project.disks[d.key()] = d

		attached.Source, attached.InitializeParams = d.pb.SelfLink, nil
		attached.Kind, attached.Index = new("compute#attachedDisk"), new(int32(i))
		attached.DiskSizeGb, attached.Type = &size, orString(attached.Type, "PERSISTENT")
		attached.Mode = orString(attached.Mode, "READ_WRITE")
		attached.DeviceName = orString(attached.DeviceName, "persistent-disk-"+strconv.Itoa(i))
	}
}

// sizeOf returns the size of a new disk in GB. The default is the size of its image.
func sizeOf(params *computepb.AttachedDiskInitializeParams) int64 {
	switch {
	case params == nil:
		return 0 // the disk already exists
	case params.GetDiskSizeGb() == 0:
		return defaultSizeGB
	}
	return params.GetDiskSizeGb()
}

// show returns the disk as the API presents it.
func (d *disk) show() *computepb.Disk {
	pb := proto.CloneOf(d.pb)
	if d.user != nil {
		pb.Users = []string{base + d.user.path()}
	}
	return pb
}

// visible reports whether the disk can be read. It becomes visible together with the instance that
// it was created with.
func (d *disk) visible() bool { return d.createdWith.visible }

// dropAll removes the instance, the disks that were created with it, and its auto-delete disks.
func (e *Emulator) dropAll(in *instance, at time.Time) {
	for _, d := range in.project.disks {
		if d.createdWith == in || (d.user == in && d.auto) {
			e.dropDisk(d, at)
		}
	}
	e.drop(in, at)
}

// dropDisk removes the disk.
func (e *Emulator) dropDisk(d *disk, at time.Time) {
	if d.project.disks[d.key()] != d {
		return
	}

	delete(d.project.disks, d.key())
	if d.visible() {
		d.goneAt = at
		d.project.goneDisks = append(d.project.goneDisks, d)
	}
}

// image returns the image that path names directly or by its family, or nil if there is none.
func (e *Emulator) image(path string) *Image {
	for i, image := range e.opts.Images {
		prefix := "projects/" + image.Project + "/global/images/"
		if path == prefix+image.Name || path == prefix+"family/"+image.Family {
			return &e.opts.Images[i]
		}
	}
	return nil
}
