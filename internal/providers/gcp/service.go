package gcp

import (
	"context"
	"net/http"
	"time"

	compute "google.golang.org/api/compute/v1"
	"google.golang.org/api/googleapi"
	"google.golang.org/api/option"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
	"github.com/egress-proxies/egress-proxies-operator/internal/telemetry/tracing"
)

// The fields to request from the API. Instance metadata is left out on purpose, because it contains
// cloud-init, which may hold secrets.
const (
	instanceFields  = "id,name,zone,status,statusMessage,description,labels,creationTimestamp,tags/items,scheduling(provisioningModel),networkInterfaces(networkIP,accessConfigs(natIP))"
	diskFields      = "id,name,zone,status,description,labels,creationTimestamp,users"
	operationFields = "name,operationType,clientOperationId,targetId,status,insertTime,httpErrorStatusCode," +
		"error(errors(code,message,errorDetails(errorInfo))),warnings(code)"
)

const (
	// pageSize is the largest page size that the API accepts.
	pageSize = 500
	// noResults is the harmless warning code for a zone that has no results on the current page.
	noResults = "NO_RESULTS_ON_PAGE"
	// everything is the Listing.Unread entry that covers all instances. It is used when a warning
	// names no zone.
	everything = "projects"
)

// service is a client for the part of the Compute Engine API that the provider uses. It never
// retries a request, because only the caller knows whether a retry is still allowed.
type service struct {
	project string
	api     *compute.Service
	client  *http.Client
}

// newService creates the API client. It neither connects to the API nor loads credentials.
func newService(c Config, o Settings) (*service, error) {
	base, ok := http.DefaultTransport.(*http.Transport)
	if !ok {
		base = &http.Transport{Proxy: http.ProxyFromEnvironment}
	}

	base = base.Clone()
	base.MaxIdleConnsPerHost = 16
	base.TLSHandshakeTimeout = 10 * time.Second
	var way http.RoundTripper = base
	if !c.Anonymous {
		way = &authenticated{file: c.CredentialsFile, next: base}
	}

	// Tracing and logging wrap the authentication, so that they never see the access token and
	// spans include the time to get it.
	client := &http.Client{
		Transport:     tracing.Transport(&wireLog{next: way, payloads: o.LogPayloads}),
		CheckRedirect: noRedirects,
	}
	opts := []option.ClientOption{option.WithHTTPClient(client)}
	if c.Endpoint != "" {
		opts = append(opts, option.WithEndpoint(c.Endpoint))
	}

	api, err := compute.NewService(context.Background(), opts...)
	if err != nil {
		return nil, err
	}
	api.UserAgent = "egress-proxies-operator"
	return &service{project: c.Project, api: api, client: client}, nil
}

// noRedirects disables redirects. The API never sends them, and following a redirect could leak the
// access token.
func noRedirects(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }

func (s *service) close() { s.client.CloseIdleConnections() }

func (s *service) insert(ctx context.Context, zone, token string, vm *compute.Instance) error {
	_, err := s.api.Instances.Insert(s.project, zone, vm).RequestId(token).Fields("name").Context(ctx).Do()
	return done(ctx, verbCreate, "instances", vm.Name, err)
}

func (s *service) instance(ctx context.Context, at place) (*compute.Instance, error) {
	vm, err := s.api.Instances.Get(s.project, at.zone, at.name).Fields(instanceFields).Context(ctx).Do()
	return vm, done(ctx, verbGet, "instances", at.name, err)
}

// deleteInstance deletes a VM by its numeric ID, which the API accepts in place of a name. A newer
// VM with the same name is therefore never deleted.
func (s *service) deleteInstance(ctx context.Context, zone, id, token string) error {
	_, err := s.api.Instances.Delete(s.project, zone, id).RequestId(token).Fields("name").Context(ctx).Do()
	return done(ctx, verbDelete, "instances", id, err)
}

func (s *service) disk(ctx context.Context, at place) (*compute.Disk, error) {
	d, err := s.api.Disks.Get(s.project, at.zone, at.name).Fields(diskFields).Context(ctx).Do()
	return d, done(ctx, verbGet, "disks", at.name, err)
}

func (s *service) deleteDisk(ctx context.Context, zone, id, token string) error {
	_, err := s.api.Disks.Delete(s.project, zone, id).RequestId(token).Fields("name").Context(ctx).Do()
	return done(ctx, verbDelete, "disks", id, err)
}

// operations lists a zone's operations that match filter. A list that filters out more than 10,000
// operations also counts against the quota filtered_list_cost_overhead
// (https://cloud.google.com/compute/api-quota), so polls of running VMs must not call it.
func (s *service) operations(ctx context.Context, zone, filter string) ([]*compute.Operation, error) {
	var all []*compute.Operation
	err := cloudvm.EachPage(func(token string) (string, error) {
		page, err := s.api.ZoneOperations.List(s.project, zone).Filter(filter).MaxResults(pageSize).PageToken(token).
			Fields("nextPageToken", googleapi.Field("items("+operationFields+")")).Context(ctx).Do()
		if err != nil {
			return "", err
		}
		all = append(all, page.Items...)
		return page.NextPageToken, nil
	})
	return all, done(ctx, verbList, "zoneOperations", "", err)
}

// instances calls each for every VM that matches, and returns the scopes that could not be reached.
// The API version that the SDK requests returns the other scopes by default, and no longer has the
// parameter returnPartialSuccess.
func (s *service) instances(
	ctx context.Context, filter string, each func(*compute.Instance),
) (unread []string, err error) {
	err = cloudvm.EachPage(func(token string) (string, error) {
		page, err := s.api.Instances.AggregatedList(s.project).Filter(filter).MaxResults(pageSize).PageToken(token).
			Fields("nextPageToken", "unreachables", "warning(code)", googleapi.Field("items/*/instances("+
				instanceFields+")"), "items/*/warning(code)").
			Context(ctx).Do()
		if err != nil {
			return "", err
		}

		unread = append(unread, page.Unreachables...)
		if page.Warning != nil && page.Warning.Code != noResults {
			unread = append(unread, everything)
		}

		for scope, list := range page.Items {
			if list.Warning != nil && list.Warning.Code != noResults {
				unread = append(unread, scope)
			}
			for _, vm := range list.Instances {
				each(vm)
			}
		}
		return page.NextPageToken, nil
	})
	return unread, done(ctx, verbList, "instances", "", err)
}

// disks calls each for every disk that matches, and returns the scopes that could not be reached.
func (s *service) disks(ctx context.Context, filter string, each func(*compute.Disk)) (unread []string, err error) {
	err = cloudvm.EachPage(func(token string) (string, error) {
		page, err := s.api.Disks.AggregatedList(s.project).Filter(filter).MaxResults(pageSize).PageToken(token).
			Fields("nextPageToken", "unreachables", "warning(code)", googleapi.Field("items/*/disks("+
				diskFields+")"), "items/*/warning(code)").
			Context(ctx).Do()
		if err != nil {
			return "", err
		}

		unread = append(unread, page.Unreachables...)
		if page.Warning != nil && page.Warning.Code != noResults {
			unread = append(unread, everything)
		}

		for scope, list := range page.Items {
			if list.Warning != nil && list.Warning.Code != noResults {
				unread = append(unread, scope)
			}
			for _, d := range list.Disks {
				each(d)
			}
		}
		return page.NextPageToken, nil
	})
	return unread, done(ctx, verbList, "disks", "", err)
}

// regions lists the project's regions with their quotas.
func (s *service) regions(ctx context.Context) ([]*compute.Region, error) {
	var all []*compute.Region
	err := cloudvm.EachPage(func(token string) (string, error) {
		page, err := s.api.Regions.List(s.project).MaxResults(pageSize).PageToken(token).
			Fields("nextPageToken", "items(name,quotas(metric,limit,usage))").Context(ctx).Do()
		if err != nil {
			return "", err
		}
		all = append(all, page.Items...)
		return page.NextPageToken, nil
	})
	return all, done(ctx, verbList, "regions", "", err)
}
