package fakecloud

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// OpDryRun is a request that has the form of a change but cannot make one.
const OpDryRun Op = "dry run"

// Names that the catalogues lack. A creation does not reject them.
const (
	MissingImage = "ami-0000dead"
	MissingType  = "missing.type"
)

// DeprecatedImage is an image that Hetzner is about to remove.
const DeprecatedImage = "ubuntu-20.04"

// The security group in Kind.Config, and the port that it opens.
const (
	OwnGroup     = "sg-0000000f"
	OwnGroupPort = 3128
)

// Deny makes the cloud forbid the requests that begin with one of the prefixes, such as "POST /" or
// an AWS action.
func (c *Cloud) Deny(prefixes ...string) {
	defer c.lock()()
	c.denied = prefixes
}

// route extends the routes of a front end with the permissions that Deny sets, and with the
// requests that only a preflight check sends.
func (c *Cloud) route(q *call) (Op, func() response) {
	name := q.Method + " " + q.URL.Path
	op, handle := c.Kind.frontend().route(c, q)

	var own func() response
	switch c.Kind {
	case AWS:
		values, _ := url.ParseQuery(q.body)
		name, own = values.Get("Action"), c.preflightAWS(q, form{values})
	case Hetzner:
		own = c.preflightHetzner(q, name)
	case DigitalOcean:
		own = c.preflightDigitalOcean(q, name)
	}
	if own != nil {
		op, handle = OpOther, own
		if name == "RunInstances" || name == "POST /ssh_keys" {
			op = OpDryRun
		}
	}

	return op, func() response {
		if slices.ContainsFunc(c.denied, func(prefix string) bool { return strings.HasPrefix(name, prefix) }) {
			return c.refuse(q, Forbidden, "")
		}
		return handle()
	}
}

func (c *Cloud) preflightAWS(q *call, f form) func() response {
	action := f.Get("Action")
	ok := func(content string) response { return response{http.StatusOK, tag(action+"Response", content)} }
	reject := func(p problem) func() response { return func() response { return rejectAWS(q, p) } }

	switch {
	case action == "RunInstances" && f.Get("DryRun") == "true":
		return reject(problem{412, "DryRunOperation", "Request would have succeeded, but DryRun flag is set."})
	case action == "DescribeInstanceTypes" && f.Get("InstanceType.1") == MissingType:
		return reject(problem{400, "InvalidInstanceType", "The following supplied instance types do not exist: [" + MissingType + "]"})
	case action == "DescribeImages" && f.Get("ImageId.1") == MissingImage:
		return reject(problem{400, "InvalidAMIID.NotFound", "The image id '[" + MissingImage + "]' does not exist"})
	case action == "DescribeSecurityGroups" && f.Get("GroupId.1") == OwnGroup:
		rule := tag("item", text("ipProtocol", "tcp"), text("fromPort", OwnGroupPort), text("toPort", OwnGroupPort))
		return func() response {
			return ok(tag("securityGroupInfo", tag("item", text("groupId", OwnGroup), tag("ipPermissions", rule))))
		}
	case action == "DescribeInstanceTypeOfferings":
		machineType, zone := f.filters()["instance-type"], f.filters()["location"]
		return func() response {
			if containsType(c.account.Withdrawn, machineType, zone) {
				return ok(tag("instanceTypeOfferingSet"))
			}
			return ok(tag("instanceTypeOfferingSet", tag("item", text("instanceType", machineType), text("location", zone))))
		}
	}
	return nil
}

func (c *Cloud) preflightHetzner(q *call, name string) func() response {
	var items []object
	switch {
	case name == "POST /ssh_keys" && q.body == "{}":
		return func() response { return c.refuse(q, Invalid, "invalid input in fields 'name', 'public_key'") }
	case name == "GET /locations":
		for i, place := range c.Kind.Places() {
			items = append(items, object{"id": i + 1, "name": place})
		}
		return func() response { return c.hetznerList(q, "locations", items) }
	case name == "GET /images":
		if query := q.URL.Query(); query.Get("name") == "ubuntu-24.04" {
			items = []object{{"id": 161547269, "name": "ubuntu-24.04", "status": "available", "architecture": query.Get("architecture")}}
		} else if query.Get("name") == DeprecatedImage {
			dates := object{"announced": "2026-01-01T00:00:00Z", "unavailable_after": "2026-04-01T00:00:00Z"}
			items = []object{{"id": 15512617, "name": DeprecatedImage, "status": "available", "architecture": query.Get("architecture"), "deprecation": dates}}
		}
		return func() response { return c.hetznerList(q, "images", items) }
	case name == "GET /pricing":
		hourly := func(net string) (prices []object) {
			for _, place := range c.Kind.Places() {
				prices = append(prices, object{"location": place, "price_hourly": object{"net": net, "gross": net}})
			}
			return prices
		}

		for _, t := range c.Kind.Types() {
			items = append(items, object{"name": t.Name, "prices": hourly("0.0088000000")})
		}
		pricing := object{"currency": "EUR", "server_types": items, "primary_ips": []object{{"type": "ipv4", "prices": hourly("0.0008000000")}}}
		return func() response { return jsonResponse(http.StatusOK, object{"pricing": pricing}) }
	}
	return nil
}

func (c *Cloud) preflightDigitalOcean(q *call, name string) func() response {
	var items []object
	query := q.URL.Query()
	switch {
	case name == "GET /v2/regions":
		for _, place := range c.Kind.Places() {
			items = append(items, object{"slug": place, "available": true})
		}
		return func() response { return c.digitalOceanList(q, "regions", items) }
	case name == "GET /v2/images/ubuntu-24-04-x64":
		image := object{"id": 168977420, "slug": "ubuntu-24-04-x64", "regions": c.Kind.Places(), "min_disk_size": 7}
		return func() response { return jsonResponse(http.StatusOK, object{"image": image}) }
	case name == "GET /v2/droplets" && cmp.Or(query.Get("name"), query.Get("tag_name")) == "":
		return func() response {
			for _, m := range c.visible(func(*Machine) bool { return true }) {
				items = append(items, c.droplet(m))
			}
			return c.digitalOceanList(q, "droplets", items)
		}
	}
	return nil
}
