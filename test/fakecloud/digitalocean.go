package fakecloud

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

var tagForm = regexp.MustCompile(`^[A-Za-z0-9:_-]{1,255}$`)

func digitalOceanFrontend() frontend {
	return frontend{
		contentType: "application/json", route: (*Cloud).routeDigitalOcean, reject: rejectDigitalOcean,
		refusals: map[Refusal]problem{
			Quota:        {422, "unprocessable_entity", "creating this/these droplet(s) will exceed your droplet limit"},
			StockOut:     {422, "unprocessable_entity", "Size is not available in this region."},
			Throttled:    {429, "too_many_requests", "API rate limit exceeded."},
			Unauthorized: {401, "unauthorized", "Unable to authenticate you."},
			Forbidden:    {403, "forbidden", "You are not authorized to perform this operation"},
			Invalid:      {422, "unprocessable_entity", "You specified an invalid image for Droplet creation."},
			Broken:       {500, "server_error", "Unexpected server-side error"},
		},
	}
}

func rejectDigitalOcean(_ *call, p problem) response {
	return jsonResponse(p.status, object{"id": p.code, "message": p.message})
}

func (c *Cloud) routeDigitalOcean(q *call) (Op, func() response) {
	collection, id, _ := strings.Cut(strings.TrimPrefix(q.URL.Path, "/v2/"), "/")
	notFound := rejectDigitalOcean(q, problem{404, "not_found", "The resource you requested could not be found."})

	switch q.Method + " " + collection {
	case "GET account":
		if id == "keys" {
			return OpOther, func() response { return c.digitalOceanKeys(q) }
		}
		return OpOther, func() response {
			return jsonResponse(http.StatusOK, object{"account": object{
				"uuid": "b6fr89dbf6d9156cace5f3c78dc9851d957381ef", "email": "crawlers@example.com", "email_verified": true, "status": "active",
				"status_message": "", "droplet_limit": cmp.Or(c.account.Limit, 1000), "floating_ip_limit": 3,
				"team": object{"name": "crawlers", "uuid": map[bool]string{false: team, true: strings.Repeat("0", 40)}[q.other]},
			}})
		}
	case "GET sizes":
		return OpOther, func() response { return c.sizes(q) }
	case "GET droplets":
		if q.URL.Query().Has("name") {
			return OpFind, func() response { return c.droplets(q) }
		}
		return OpList, func() response { return c.droplets(q) }
	case "POST droplets":
		return OpCreate, func() response { return c.createDroplet(q) }
	case "DELETE droplets":
		return OpDelete, func() response {
			if number, _ := strconv.Atoi(id); !c.remove(number, q.fault) {
				return notFound
			}
			return response{status: http.StatusNoContent}
		}
	case "GET tags":
		return OpOther, func() response {
			var tags []object
			for _, tag := range slices.Sorted(maps.Keys(c.tags)) {
				count := len(c.visible(func(m *Machine) bool { return slices.Contains(c.tagsOf(m), tag) }))
				tags = append(tags, object{"name": tag, "resources": object{"count": count}})
			}
			return c.digitalOceanList(q, "tags", tags)
		}
	case "POST tags":
		return OpTag, func() response {
			var in struct{ Name string }
			if err := json.Unmarshal([]byte(q.body), &in); err != nil || !tagForm.MatchString(in.Name) {
				return c.refuse(q, Invalid, "invalid tag")
			}
			c.tags[in.Name] = true
			return jsonResponse(http.StatusCreated, object{"tag": object{"name": in.Name}})
		}
	case "DELETE tags":
		return OpTag, func() response {
			delete(c.tags, id)
			for _, m := range c.machines {
				delete(m.Labels, id)
			}
			return response{status: http.StatusNoContent}
		}
	case "GET firewalls":
		return OpOther, func() response {
			var all []object
			for _, f := range c.firewalls {
				all = append(all, digitalOceanFirewall(f))
			}
			return c.digitalOceanList(q, "firewalls", all)
		}
	case "POST firewalls", "PUT firewalls":
		return OpFirewall, func() response { return c.writeDigitalOceanFirewall(q, id) }
	}
	return OpOther, func() response { return notFound }
}

func (c *Cloud) digitalOceanList(q *call, key string, items []object) response {
	if q.other {
		items = nil
	}
	page := pageOf(c, items, q.number("page", 1), min(q.number("per_page", 20), 200))
	return jsonResponse(http.StatusOK, object{key: page, "links": object{}, "meta": object{"total": len(items)}})
}

func (c *Cloud) sizes(q *call) response {
	var sizes []object
	for _, t := range c.Kind.Types() {
		regions := c.inStock(t.Name)
		sizes = append(sizes, object{
			"slug": t.Name, "vcpus": t.VCPUs, "memory": t.MemoryMiB, "price_monthly": json.Number(t.Monthly), "regions": regions, "available": len(regions) > 0,
			"disk": 25, "price_hourly": json.Number("0.00893"),
		})
	}
	return c.digitalOceanList(q, "sizes", sizes)
}

func (c *Cloud) tagsOf(m *Machine) []string {
	if c.now.Before(m.labelled) {
		return []string{}
	}
	return append([]string{}, slices.Sorted(maps.Keys(m.Labels))...)
}

// droplet shows a Droplet that is being deleted as active, because the API has no status for that.
func (c *Cloud) droplet(m *Machine) object {
	status := map[string]string{Running: "active", Deleting: "active", Stopped: "off", Strange: "contemplating"}[c.phase(m)]
	v4 := []object{{"ip_address": "10.114.0.2", "type": "private"}, {"ip_address": m.IP, "type": "public"}}
	if status == "" {
		status, v4 = "new", []object{}
	}

	return object{
		"id": m.ID, "name": m.Name, "status": status, "created_at": m.created.UTC().Format(time.RFC3339), "tags": c.tagsOf(m),
		"networks": object{"v4": v4},
	}
}

func (c *Cloud) droplets(q *call) response {
	name, tag := q.URL.Query().Get("name"), q.URL.Query().Get("tag_name")
	if name != "" && tag != "" {
		return c.refuse(q, Invalid, "name and tag_name cannot be combined")
	}

	var found []object
	for _, m := range c.visible(func(m *Machine) bool { return strings.EqualFold(m.Name, name) || slices.Contains(c.tagsOf(m), tag) }) {
		found = append(found, c.droplet(m))
	}
	return c.digitalOceanList(q, "droplets", found)
}

func (c *Cloud) createDroplet(q *call) response {
	var in struct {
		Name, Region, Size string
		IPv6               bool
		Image              any
		UserData           string `json:"user_data"`
		Tags               []string
	}
	if err := json.Unmarshal([]byte(q.body), &in); err != nil || len(in.UserData) > 64<<10 {
		return c.refuse(q, Invalid, "invalid request")
	}

	m := Machine{Name: in.Name, Zone: in.Region, Image: fmt.Sprint(in.Image), UserData: in.UserData, Labels: map[string]string{}, Request: q.body}
	m.Type, m.IPv6 = in.Size, in.IPv6
	if p := c.creationProblem(m); p.code != "" {
		return rejectDigitalOcean(q, p)
	}

	for _, tag := range in.Tags {
		if !tagForm.MatchString(tag) {
			return c.refuse(q, Invalid, "invalid tag")
		}
		m.Labels[tag], c.tags[tag] = "", true
		for _, f := range c.firewalls {
			if _, selects := f.Labels[tag]; selects {
				m.Firewalls = append(m.Firewalls, f.ID)
			}
		}
	}

	return jsonResponse(http.StatusAccepted, object{"droplet": c.droplet(c.create(m, q.fault)), "links": object{}})
}

func digitalOceanFirewall(f *Firewall) object {
	sources := map[[2]string][]string{}
	for _, line := range f.Inbound {
		parts := strings.Fields(line)
		key := [2]string{parts[0], parts[1]}
		sources[key] = append(sources[key], parts[2])
	}

	rules := []object{}
	for key, networks := range sources {
		rules = append(rules, object{"protocol": key[0], "ports": key[1], "sources": object{"addresses": networks}})
	}
	return object{
		"id": f.ID, "name": f.Name, "status": "succeeded", "tags": slices.Sorted(maps.Keys(f.Labels)), "inbound_rules": rules, "outbound_rules": f.outbound,
	}
}

func (c *Cloud) writeDigitalOceanFirewall(q *call, id string) response {
	var in struct {
		Name    string
		Tags    []string
		Inbound []struct {
			Protocol, Ports string
			Sources         struct{ Addresses []string }
		} `json:"inbound_rules"`
		Outbound any `json:"outbound_rules"`
	}
	if err := json.Unmarshal([]byte(q.body), &in); err != nil || slices.ContainsFunc(in.Tags, func(tag string) bool { return !c.tags[tag] }) {
		return c.refuse(q, Invalid, "tag does not exist")
	}

	f, status := c.firewall(id), http.StatusOK
	if f == nil {
		f, status = &Firewall{ID: fmt.Sprintf("bb4b2611-3d72-467b-8602-%012d", len(c.firewalls))}, http.StatusAccepted
		c.firewalls = append(c.firewalls, f)
	}

	*f = Firewall{ID: f.ID, Name: in.Name, Labels: map[string]string{}, outbound: in.Outbound}
	for _, tag := range in.Tags {
		f.Labels[tag] = ""
	}
	for _, r := range in.Inbound {
		for _, source := range r.Sources.Addresses {
			f.Inbound = append(f.Inbound, r.Protocol+" "+r.Ports+" "+source)
		}
	}
	return jsonResponse(status, object{"firewall": digitalOceanFirewall(f)})
}
