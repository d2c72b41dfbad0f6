package fakecloud

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

var (
	hetznerLabel = regexp.MustCompile(`^([A-Za-z0-9]([A-Za-z0-9._-]{0,61}[A-Za-z0-9])?)?$`)
	digits       = regexp.MustCompile(`[0-9]+`)
)

func hetznerFrontend() frontend {
	return frontend{
		contentType: "application/json", route: (*Cloud).routeHetzner, reject: rejectHetzner,
		refusals: map[Refusal]problem{
			Quota:        {403, "resource_limit_exceeded", "server limit reached"},
			StockOut:     {412, "resource_unavailable", "error during placement"},
			Throttled:    {429, "rate_limit_exceeded", "limit of 3600 requests per hour reached"},
			Unauthorized: {401, "unauthorized", "unable to authenticate"},
			Forbidden:    {403, "forbidden", "insufficient permissions"},
			Invalid:      {422, "invalid_input", "invalid input"},
			Broken:       {500, "server_error", "internal error"},
		},
	}
}

func rejectHetzner(_ *call, p problem) response {
	return jsonResponse(p.status, object{"error": object{"code": p.code, "message": p.message}})
}

func (c *Cloud) routeHetzner(q *call) (Op, func() response) {
	number := digits.FindString(q.URL.Path)
	id, _ := strconv.Atoi(number)
	notFound := rejectHetzner(q, problem{404, "not_found", "not found"})

	switch q.Method + " " + path.Clean(strings.Replace(q.URL.Path, "/"+number+"/", "/", 1)) {
	case "GET /ssh_keys":
		return OpOther, func() response { return c.hetznerKeys(q) }
	case "POST /ssh_keys":
		return OpKey, func() response { return c.addHetznerKey(q) }
	case "GET /servers":
		if q.URL.Query().Has("name") {
			return OpFind, func() response { return c.servers(q) }
		}
		return OpList, func() response { return c.servers(q) }
	case "GET /server_types":
		return OpOther, func() response { return c.serverTypes(q) }
	case "GET /servers/actions":
		return OpOther, func() response { return c.serverActions(q, id) }
	case "POST /servers":
		return OpCreate, func() response { return c.createServer(q) }
	case "DELETE /servers/" + number:
		return OpDelete, func() response {
			if !c.remove(id, q.fault) {
				return notFound
			}
			return jsonResponse(http.StatusOK, object{"action": object{"id": 1, "command": "delete_server", "status": "running"}})
		}
	case "GET /firewalls":
		return OpOther, func() response {
			var found []object
			for _, f := range c.firewalls {
				if f.Name == q.URL.Query().Get("name") {
					found = append(found, hetznerFirewall(f))
				}
			}
			return c.hetznerList(q, "firewalls", found)
		}
	case "POST /firewalls", "POST /firewalls/actions/set_rules":
		return OpFirewall, func() response { return c.writeHetznerFirewall(q, number) }
	}
	return OpOther, func() response { return notFound }
}

func (c *Cloud) hetznerList(q *call, key string, items []object) response {
	if q.other {
		items = nil
	}

	number, size := q.number("page", 1), min(q.number("per_page", 25), 50)
	pagination := object{"page": number, "per_page": size, "total_entries": len(items), "next_page": nil}
	if len(pageOf(c, items, number+1, size)) > 0 {
		pagination["next_page"] = number + 1
	}
	return jsonResponse(http.StatusOK, object{key: pageOf(c, items, number, size), "meta": object{"pagination": pagination}})
}

// server shows a starting server as off, as Hetzner does between its creation and its first start.
func (c *Cloud) server(m *Machine) object {
	status := map[string]string{Invisible: "initializing", Starting: "off", Running: "running", Stopped: "off", Strange: "migrating", Deleting: "deleting"}
	return object{
		"id": m.ID, "name": m.Name, "status": status[c.phase(m)], "created": m.created, "labels": m.Labels,
		"location": object{"name": m.Zone}, "server_type": object{"name": m.Type}, "public_net": object{"ipv4": object{"ip": m.IP}},
	}
}

func (c *Cloud) servers(q *call) response {
	var found []object
	name, selector := q.URL.Query().Get("name"), q.URL.Query().Get("label_selector")
	for _, m := range c.visible(func(m *Machine) bool { return name == "" || m.Name == name }) {
		if selector == "" || !slices.ContainsFunc(strings.Split(selector, ","), func(term string) bool {
			key, value, _ := strings.Cut(term, "=")
			return m.Labels[key] != value
		}) {
			found = append(found, c.server(m))
		}
	}

	return c.hetznerList(q, "servers", found)
}

func (c *Cloud) serverTypes(q *call) response {
	var found []object
	for i, t := range c.Kind.Types() {
		if name := q.URL.Query().Get("name"); name != "" && name != t.Name {
			continue
		}

		var locations, prices []object
		for _, place := range c.Kind.Places() {
			locations = append(locations, object{"name": place, "available": slices.Contains(c.inStock(t.Name), place)})
			prices = append(prices, object{"location": place, "price_monthly": object{"net": t.Monthly, "gross": t.Monthly}})
		}

		found = append(found, object{
			"id": i + 1, "name": t.Name, "cores": t.VCPUs, "memory": t.MemoryMiB / 1024, "locations": locations, "prices": prices,
			"architecture": map[bool]string{true: "arm", false: "x86"}[t.ARM],
		})
	}
	return c.hetznerList(q, "server_types", found)
}

func (c *Cloud) serverActions(q *call, id int) response {
	found := c.visible(func(m *Machine) bool { return m.ID == id })
	if len(found) == 0 {
		return rejectHetzner(q, problem{404, "not_found", "server not found"})
	}

	start := object{"id": 2, "command": "start_server", "status": "success"}
	if p := hetznerFrontend().refusals[found[0].failure]; p.code != "" {
		start["status"], start["error"] = "error", object{"code": p.code, "message": p.message}
	} else if c.phase(found[0]) == Starting {
		start["status"] = "running"
	}
	return c.hetznerList(q, "actions", []object{start, {"id": 1, "command": "create_server", "status": "success"}})
}

func (c *Cloud) createServer(q *call) response {
	var in struct {
		Name, Location string
		Image          any
		UserData       string `json:"user_data"`
		Labels         map[string]string
		Firewalls      []struct{ Firewall int }
		Type           string `json:"server_type"`
		PublicNet      *struct {
			IPv6 bool `json:"enable_ipv6"`
		} `json:"public_net"`
	}
	if err := json.Unmarshal([]byte(q.body), &in); err != nil || len(in.UserData) > 32<<10 {
		return c.refuse(q, Invalid, "")
	}
	for key, value := range in.Labels {
		if !hetznerLabel.MatchString(key) || !hetznerLabel.MatchString(value) {
			return c.refuse(q, Invalid, "invalid label "+key)
		}
	}

	if slices.ContainsFunc(c.machines, func(m *Machine) bool { return m.Name == in.Name && c.phase(m) != gone }) {
		return rejectHetzner(q, problem{409, "uniqueness_error", "server name is already used"})
	}

	m := Machine{Name: in.Name, Zone: in.Location, Image: fmt.Sprint(in.Image), UserData: in.UserData, Labels: in.Labels, Request: q.body}
	m.Type, m.IPv6 = in.Type, in.PublicNet == nil || in.PublicNet.IPv6
	if p := c.creationProblem(m); p.code != "" {
		return rejectHetzner(q, p)
	}

	for _, f := range in.Firewalls {
		m.Firewalls = append(m.Firewalls, strconv.Itoa(f.Firewall))
	}
	return jsonResponse(http.StatusCreated, object{
		"server": c.server(c.create(m, q.fault)), "action": object{"id": 1, "command": "create_server", "status": "running"},
	})
}

func hetznerFirewall(f *Firewall) object {
	sources := map[[2]string][]string{}
	for _, line := range f.Inbound {
		parts := strings.Fields(line)
		key := [2]string{parts[0], parts[1]}
		sources[key] = append(sources[key], parts[2])
	}

	rules := []object{}
	for key, networks := range sources {
		rules = append(rules, object{"direction": "in", "protocol": key[0], "port": key[1], "source_ips": networks})
	}
	return object{"id": json.Number(f.ID), "name": f.Name, "labels": f.Labels, "rules": rules}
}

func (c *Cloud) writeHetznerFirewall(q *call, id string) response {
	var in struct {
		Name   string
		Labels map[string]string
		Rules  []struct {
			Protocol, Port string
			Sources        []string `json:"source_ips"`
		}
	}
	if err := json.Unmarshal([]byte(q.body), &in); err != nil {
		return c.refuse(q, Invalid, "")
	}

	f := c.firewall(id)
	if f == nil {
		if slices.ContainsFunc(c.firewalls, func(f *Firewall) bool { return f.Name == in.Name }) {
			return rejectHetzner(q, problem{409, "uniqueness_error", "name is already used"})
		}
		f = &Firewall{ID: strconv.Itoa(len(c.firewalls) + 1), Name: in.Name, Labels: in.Labels}
		c.firewalls = append(c.firewalls, f)
	}

	f.Inbound = nil
	for _, r := range in.Rules {
		for _, source := range r.Sources {
			f.Inbound = append(f.Inbound, r.Protocol+" "+r.Port+" "+source)
		}
	}

	return jsonResponse(http.StatusCreated, object{"firewall": hetznerFirewall(f), "actions": []object{}})
}
