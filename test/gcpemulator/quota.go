package gcpemulator

import "maps"

// These are the regional quota metrics that an instance and its disks count towards.
const (
	metricCPUs      = "CPUS"
	metricInstances = "INSTANCES"
	metricAddresses = "IN_USE_ADDRESSES"
	metricDisks     = "DISKS_TOTAL_GB"
)

// usage returns the quota that the instances of a region use. A stopped instance uses no CPUs and
// no ephemeral address: https://cloud.google.com/compute/resource-usage
func (e *Emulator) usage(p *project, region string) map[string]float64 {
	used := map[string]float64{metricCPUs: 0, metricInstances: 0, metricAddresses: 0, metricDisks: 0}
	for _, in := range p.instances {
		if e.opts.Zones[in.zone] == region {
			add(used, in)
		}
	}
	for _, d := range p.disks {
		if e.opts.Zones[d.zone] == region {
			used[metricDisks] += float64(d.pb.GetSizeGb())
		}
	}
	return used
}

func add(used map[string]float64, in *instance) {
	used[metricInstances]++
	if in.status == statusTerminated {
		return
	}
	used[metricCPUs] += float64(in.cpus)
	if external(in.pb) {
		used[metricAddresses]++
	}
}

// limitsOf returns the quotas of a region.
func (e *Emulator) limitsOf(p *project, region string) map[string]float64 {
	limits := maps.Clone(e.opts.Quotas)
	maps.Copy(limits, p.quotas[region])
	return limits
}

// checkQuota rejects an instance that would exceed a quota.
func (c *call) checkQuota(in *instance) *apiError {
	region := c.opts.Zones[in.zone]
	used, limits := c.usage(c.project, region), c.limitsOf(c.project, region)
	add(used, in)
	for _, attached := range in.pb.GetDisks() {
		used[metricDisks] += float64(sizeOf(attached.GetInitializeParams()))
	}

	for _, metric := range []string{metricCPUs, metricInstances, metricAddresses, metricDisks} {
		if used[metric] > limits[metric] {
			return errQuota(metric, limits[metric], region)
		}
	}
	return nil
}

// SetQuota changes a limit of one region of a project.
func (e *Emulator) SetQuota(project, region, metric string, limit float64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	p := e.must(project)
	if p.quotas[region] == nil {
		p.quotas[region] = map[string]float64{}
	}
	p.quotas[region][metric] = limit
}

// ExhaustQuota sets all quotas of a project to zero, so that no region accepts another instance.
func (e *Emulator) ExhaustQuota(project string) (restore func()) {
	e.mu.Lock()
	defer e.mu.Unlock()

	p := e.must(project)
	before := p.quotas
	p.quotas = map[string]map[string]float64{}
	for _, region := range e.opts.Zones {
		p.quotas[region] = map[string]float64{metricCPUs: 0, metricInstances: 0, metricAddresses: 0, metricDisks: 0}
	}

	return func() {
		e.mu.Lock()
		defer e.mu.Unlock()
		p.quotas = before
	}
}

// must returns the project that a test has named. It panics if there is none, because that is a
// mistake in the test.
func (e *Emulator) must(project string) *project {
	p := e.projects[project]
	if p == nil {
		panic("gcpemulator: there is no project " + project)
	}
	return p
}
