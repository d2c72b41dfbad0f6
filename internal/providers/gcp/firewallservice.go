package gcp

import (
	"context"

	compute "google.golang.org/api/compute/v1"
)

func (s *service) firewall(ctx context.Context, name string) (*compute.Firewall, error) {
	f, err := s.api.Firewalls.Get(s.project, name).Context(ctx).Do()
	return f, done(ctx, verbGet, "firewalls", name, err)
}

func (s *service) insertFirewall(ctx context.Context, f *compute.Firewall) (change, error) {
	o, err := s.api.Firewalls.Insert(s.project, f).Context(ctx).Do()
	return changeOf(verbCreate, o), done(ctx, verbCreate, "firewalls", f.Name, err)
}

// updateFirewall replaces the whole rule, which also removes any manual additions.
func (s *service) updateFirewall(ctx context.Context, f *compute.Firewall) (change, error) {
	o, err := s.api.Firewalls.Update(s.project, f.Name, f).Context(ctx).Do()
	return changeOf(verbUpdate, o), done(ctx, verbUpdate, "firewalls", f.Name, err)
}

func (s *service) deleteFirewall(ctx context.Context, name string) (change, error) {
	o, err := s.api.Firewalls.Delete(s.project, name).Context(ctx).Do()
	return changeOf(verbDelete, o), done(ctx, verbDelete, "firewalls", name, err)
}

func changeOf(v verb, o *compute.Operation) change {
	if o == nil {
		return change{}
	}
	return change{v, o.Name}
}

func (s *service) globalOperation(ctx context.Context, name string) (*compute.Operation, error) {
	o, err := s.api.GlobalOperations.Get(s.project, name).Fields(operationFields).Context(ctx).Do()
	return o, done(ctx, verbGet, "globalOperations", name, err)
}
