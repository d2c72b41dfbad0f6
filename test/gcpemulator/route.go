package gcpemulator

import (
	"io"
	"net/http"
	"net/url"
	"path"
	"time"

	"google.golang.org/protobuf/proto"
)

// handler implements one method of the API. It runs with the lock held, when the call arrives.
type handler func(c *call) (proto.Message, error)

// call is one request in progress.
type call struct {
	*Emulator
	// name is the method's name in the reference, like "instances.insert".
	name string
	// projectID comes from the URL. project is nil if no project has that ID.
	projectID              string
	project                *project
	region, zone, resource string
	query                  url.Values
	body                   []byte
	received, now          time.Time
	fault                  Fault
}

const (
	inProject = "/compute/v1/projects/{project}"
	inZone    = inProject + "/zones/{zone}"
	inGlobal  = inProject + "/global"
)

// route is one method of the API, by the name that it has in the reference.
type route struct {
	name, pattern string
	handle        handler
}

// routeTable returns all methods that the emulator implements.
func routeTable() []route {
	return []route{
		{"instances.insert", "POST " + inZone + "/instances", insertInstance},
		{"instances.get", "GET " + inZone + "/instances/{name}", getInstance},
		{"instances.delete", "DELETE " + inZone + "/instances/{name}", deleteInstance},
		{"instances.list", "GET " + inZone + "/instances", listInstances},
		{"instances.aggregatedList", "GET " + inProject + "/aggregated/instances", aggregateInstances},
		{"disks.get", "GET " + inZone + "/disks/{name}", getDisk},
		{"disks.delete", "DELETE " + inZone + "/disks/{name}", deleteDisk},
		{"disks.list", "GET " + inZone + "/disks", listDisks},
		{"disks.aggregatedList", "GET " + inProject + "/aggregated/disks", aggregateDisks},
		{"zoneOperations.get", "GET " + inZone + "/operations/{name}", getOperation},
		{"zoneOperations.list", "GET " + inZone + "/operations", listOperations},
		{"zoneOperations.wait", "POST " + inZone + "/operations/{name}/wait", getOperation},
		{"globalOperations.get", "GET " + inGlobal + "/operations/{name}", getOperation},
		{"globalOperations.list", "GET " + inGlobal + "/operations", listOperations},
		{"globalOperations.wait", "POST " + inGlobal + "/operations/{name}/wait", getOperation},
		{"firewalls.get", "GET " + inGlobal + "/firewalls/{name}", getFirewall},
		{"firewalls.list", "GET " + inGlobal + "/firewalls", listFirewalls},
		{"firewalls.insert", "POST " + inGlobal + "/firewalls", insertFirewall},
		{"firewalls.patch", "PATCH " + inGlobal + "/firewalls/{name}", changeFirewall},
		{"firewalls.update", "PUT " + inGlobal + "/firewalls/{name}", changeFirewall},
		{"firewalls.delete", "DELETE " + inGlobal + "/firewalls/{name}", deleteFirewall},
		{"networks.get", "GET " + inGlobal + "/networks/{name}", getNetwork},
		{"subnetworks.get", "GET " + inProject + "/regions/{region}/subnetworks/{name}", getSubnetwork},
		{"projects.get", "GET " + inProject, getProject},
		{"regions.get", "GET " + inProject + "/regions/{name}", getRegion},
		{"regions.list", "GET " + inProject + "/regions", listRegions},
		{"zones.get", "GET " + inZone, getZone},
		{"zones.list", "GET " + inProject + "/zones", listZones},
		{"machineTypes.get", "GET " + inZone + "/machineTypes/{name}", getMachineType},
		{"images.get", "GET " + inGlobal + "/images/{name}", getImage},
		{"images.getFromFamily", "GET " + inGlobal + "/images/family/{name}", getFamily},
	}
}

func (e *Emulator) routes() *http.ServeMux {
	mux := http.NewServeMux()
	for _, r := range routeTable() {
		mux.HandleFunc(r.pattern, func(w http.ResponseWriter, req *http.Request) { e.serve(w, req, r.name, r.handle) })
	}
	return mux
}

// ServeHTTP answers one request.
func (e *Emulator) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if _, pattern := e.mux.Handler(r); pattern == "" || path.Clean(r.URL.Path) != r.URL.Path {
		// Google's front end responds in HTML to a URL that does not belong to the API:
		// https://github.com/pulumi/pulumi-google-native/issues/565
		writeHTML(w, http.StatusNotFound, "Error 404 (Not Found)!!1")
		return
	}
	e.mux.ServeHTTP(w, r)
}

// receive reads a request into a call.
func (e *Emulator) receive(w http.ResponseWriter, r *http.Request, name string) (*call, error) {
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, 16<<20))
	if err != nil {
		return nil, err
	}

	id := r.PathValue("project")
	return &call{
		Emulator: e, name: name, projectID: id, project: e.projects[id], region: r.PathValue("region"), zone: r.PathValue("zone"),
		resource: r.PathValue("name"), query: r.URL.Query(), body: body,
	}, nil
}
