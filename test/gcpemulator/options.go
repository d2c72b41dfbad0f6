package gcpemulator

import (
	"maps"
	"time"

	"k8s.io/utils/clock"
)

// Options configure an Emulator. The zero value has two projects, two regions with two zones each,
// quota for thousands of instances, and no delays.
type Options struct {
	// Clock is the emulator's only source of time. The default is the real clock.
	Clock clock.PassiveClock
	// Projects are the IDs of the existing projects. The default is "project-a" and "project-b".
	Projects []string
	// Zones maps the zones of every project to their regions. The default is us-central1-{a,b} and
	// europe-west1-{b,c}.
	Zones map[string]string
	// MachineTypes are the machine types of every zone, with their vCPUs.
	MachineTypes map[string]int
	// Images are the public images. The default is one of Debian 12 and one of Ubuntu 24.04.
	Images []Image
	// Quotas limit each region of each project by metric: CPUS, INSTANCES, IN_USE_ADDRESSES and
	// DISKS_TOTAL_GB. An omitted metric gets a limit that is too high to matter.
	Quotas map[string]float64
	// QuotaLate makes an exhausted quota fail the operation, instead of rejecting the request.
	// Compute Engine may do either.
	QuotaLate bool
	// Delays are the durations of the lifecycle's steps.
	Delays Delays
	// ListLag is how far lists of instances and disks lag behind the actual state.
	ListLag time.Duration
	// RequestMemory is how long a requestId is remembered after it was first seen. The default is
	// 60 minutes, and a negative value remembers none. The reference gives no duration, but other
	// Google APIs guarantee 60 minutes.
	RequestMemory time.Duration
	// OperationMemory is how long finished operations can be read. The default is 14 days.
	OperationMemory time.Duration
	// DensePages applies filters before the results are split into pages. By default they apply
	// afterwards, so a page may be empty although more results follow.
	DensePages bool
	// Addresses are the external addresses to assign, one per instance, in this order. When none is
	// left, creations fail. The default is a large pool of loopback addresses on which nothing listens.
	Addresses []string
	// OnRunning is called when an instance starts running, and OnGone when it stops running for any
	// reason. The callbacks run one at a time, in order, without a lock held, within a call to the
	// emulator. With the real clock, the user of the emulator must call Settle periodically.
	OnRunning, OnGone func(VM)
}

// Delays are the durations of the steps of a lifecycle. Zero means no delay.
type Delays struct {
	// Pending is how long an operation is PENDING before it is RUNNING.
	Pending time.Duration
	// Show is the time from the acceptance of an insert until the instance can be read.
	Show time.Duration
	// Insert is the time from the acceptance of an insert until its operation ends. It is at least
	// Show.
	Insert time.Duration
	// Staging is the time from when an instance becomes visible until it is STAGING, and Boot is
	// the time from the same moment until it is RUNNING.
	Staging, Boot time.Duration
	// Delete is the time from the acceptance of a deletion until the resource is gone and the
	// operation ends.
	Delete time.Duration
	// Graceful is how long an instance with graceful shutdown is PENDING_STOP before Delete begins.
	Graceful time.Duration
	// Stop is the time from STOPPING to TERMINATED for an instance that stops without being deleted.
	Stop time.Duration
	// Global is how long operations on firewalls take. Their effect is visible when they end.
	Global time.Duration
}

// Image is a public image.
type Image struct{ Project, Name, Family string }

// VM describes an instance to a callback.
type VM struct {
	Project, Zone, Name    string
	ID                     uint64
	InternalIP, ExternalIP string
	Labels, Metadata       map[string]string
}

// The API gives timestamps in Pacific time, regardless of the resource's zone.
const timeFormat = "2006-01-02T15:04:05.000-07:00"

var pacific = time.FixedZone("", -7*60*60)

func (o *Options) setDefaults() {
	if o.Clock == nil {
		o.Clock = clock.RealClock{}
	}
	if len(o.Projects) == 0 {
		o.Projects = []string{"project-a", "project-b"}
	}
	if len(o.Zones) == 0 {
		o.Zones = map[string]string{
			"us-central1-a": "us-central1", "us-central1-b": "us-central1",
			"europe-west1-b": "europe-west1", "europe-west1-c": "europe-west1",
		}
	}
	if len(o.MachineTypes) == 0 {
		o.MachineTypes = map[string]int{"e2-micro": 2, "e2-small": 2, "e2-medium": 2, "n1-standard-1": 1, "n2-standard-4": 4}
	}
	if len(o.Images) == 0 {
		o.Images = []Image{
			{"debian-cloud", "debian-12-bookworm-v20240415", "debian-12"},
			{"ubuntu-os-cloud", "ubuntu-2404-noble-amd64-v20240423", "ubuntu-2404-lts-amd64"},
		}
	}

	limits := map[string]float64{metricCPUs: 72_000, metricInstances: 24_000, metricAddresses: 23_000, metricDisks: 1 << 20}
	maps.Copy(limits, o.Quotas)
	o.Quotas = limits

	if o.RequestMemory == 0 {
		o.RequestMemory = time.Hour
	}
	if o.OperationMemory == 0 {
		o.OperationMemory = 14 * 24 * time.Hour
	}

	o.Delays.Insert = max(o.Delays.Insert, o.Delays.Show)
	o.Delays.Boot = max(o.Delays.Boot, o.Delays.Staging)
}
