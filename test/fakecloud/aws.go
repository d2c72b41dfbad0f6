package fakecloud

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"html"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Images are the newest Ubuntu images by architecture. The AWS front end also has older ones, and
// newer ones from another publisher.
var Images = map[string]string{"amd64": "ami-0000a3d2", "arm64": "ami-0000a642"}

func awsFrontend() frontend {
	return frontend{
		contentType: "text/xml", route: (*Cloud).routeAWS, reject: rejectAWS,
		refusals: map[Refusal]problem{
			Quota:        {400, "VcpuLimitExceeded", "You have requested more vCPU capacity than your current vCPU limit allows."},
			StockOut:     {500, "InsufficientInstanceCapacity", "We currently do not have sufficient capacity in the Availability Zone."},
			Throttled:    {503, "RequestLimitExceeded", "Request limit exceeded."},
			Expired:      {400, "RequestExpired", "Request has expired."},
			Unauthorized: {401, "AuthFailure", "AWS was not able to validate the provided access credentials"},
			Forbidden:    {403, "UnauthorizedOperation", "You are not authorized to perform this operation."},
			Invalid:      {400, "InvalidParameterValue", "Invalid value"},
			Broken:       {500, "InternalError", "An internal error has occurred."},
		},
	}
}

func tag(name string, content ...string) string {
	if len(content) == 0 {
		return "<" + name + "/>" // as EC2 writes an empty list
	}
	return "<" + name + ">" + strings.Join(content, "") + "</" + name + ">"
}

func text(name string, value any) string { return tag(name, html.EscapeString(fmt.Sprint(value))) }

func rejectAWS(q *call, p problem) response {
	e := tag("Error", text("Code", p.code), text("Message", p.message))
	if strings.Contains(q.body, "Action=GetCallerIdentity") {
		return response{p.status, tag("ErrorResponse", e)}
	}
	return response{p.status, tag("Response", tag("Errors", e))}
}

// form is the parameters of a query request.
type form struct{ url.Values }

// each returns the prefixes NAME.1, NAME.2 and so on for which the parameter with that suffix exists.
func (f form) each(name, suffix string) (prefixes []string) {
	for i := 1; f.Has(name + "." + strconv.Itoa(i) + suffix); i++ {
		prefixes = append(prefixes, name+"."+strconv.Itoa(i))
	}
	return prefixes
}

func (f form) filters() map[string]string {
	filters := map[string]string{}
	for _, p := range f.each("Filter", ".Name") {
		filters[f.Get(p+".Name")] = f.Get(p + ".Value.1")
	}
	return filters
}

func (f form) tags() map[string]string {
	tags := map[string]string{}
	for _, p := range f.each("TagSpecification.1.Tag", ".Key") {
		tags[f.Get(p+".Key")] = f.Get(p + ".Value")
	}
	return tags
}

func tagSet(labels map[string]string) string {
	var items []string
	for key, value := range labels {
		items = append(items, tag("item", text("key", key), text("value", value)))
	}
	return tag("tagSet", items...)
}

func (c *Cloud) routeAWS(q *call) (Op, func() response) {
	values, _ := url.ParseQuery(q.body)
	f, action := form{values}, values.Get("Action")
	ok := func(content ...string) response { return response{http.StatusOK, tag(action+"Response", content...)} }

	switch action {
	case "GetCallerIdentity":
		return OpOther, func() response {
			return ok(tag("GetCallerIdentityResult", text("Account", map[bool]string{false: awsAccount, true: "999999999999"}[q.other])))
		}
	case "DescribeInstances":
		if _, byName := f.filters()["tag:proxy-operator-instance"]; byName {
			return OpFind, func() response { return ok(c.instances(q, f)) }
		}
		return OpList, func() response { return ok(c.instances(q, f)) }
	case "RunInstances":
		return OpCreate, func() response { return cmp.Or(c.runInstance(q, f), ok()) }
	case "TerminateInstances":
		return OpDelete, func() response {
			if id, _ := strconv.Atoi(strings.TrimPrefix(f.Get("InstanceId.1"), "i-")); !c.remove(id, q.fault) {
				return rejectAWS(q, problem{400, "InvalidInstanceID.NotFound", "The instance ID does not exist"})
			}
			return ok()
		}
	case "DescribeSubnets":
		return OpOther, func() response {
			var items []string
			for _, id := range c.subnetIDs(f) {
				items = append(items, tag("item", text("subnetId", id), text("vpcId", "vpc-00000001"), text("availabilityZone", zoneOf(id)),
					text("assignIpv6AddressOnCreation", c.account.IPv6Subnets)))
			}
			return ok(tag("subnetSet", items...))
		}
	case "DescribeInstanceTypes":
		arch := map[bool]string{true: "arm64", false: "x86_64"}[strings.Contains(f.Get("InstanceType.1"), "g.")]
		return OpOther, func() response {
			return ok(tag("instanceTypeSet", tag("item", tag("processorInfo", tag("supportedArchitectures", text("item", arch))))))
		}
	case "DescribeImages":
		return OpOther, func() response { return ok(images(f)) }
	case "DescribeSecurityGroups":
		return OpOther, func() response { return ok(c.groups(f)) }
	case "CreateSecurityGroup":
		return OpFirewall, func() response {
			if slices.ContainsFunc(c.firewalls, func(g *Firewall) bool { return g.Name == f.Get("GroupName") }) {
				return rejectAWS(q, problem{400, "InvalidGroup.Duplicate", "The security group already exists"})
			}
			g := &Firewall{ID: fmt.Sprintf("sg-%08d", len(c.firewalls)+1), Name: f.Get("GroupName"), Labels: f.tags()}
			c.firewalls = append(c.firewalls, g)
			return ok(text("groupId", g.ID))
		}
	case "AuthorizeSecurityGroupIngress", "RevokeSecurityGroupIngress":
		return OpFirewall, func() response { return cmp.Or(c.changeGroup(q, f, strings.HasPrefix(action, "Authorize")), ok()) }
	}
	return OpOther, func() response { return rejectAWS(q, problem{400, "InvalidAction", action}) }
}

// zoneOf takes the zone from the last letter of a subnet's ID.
func zoneOf(subnet string) string { return awsRegion + subnet[max(len(subnet)-1, 0):] }

func images(f form) string {
	image := func(id, date string) string {
		return tag("item", text("imageId", id), text("creationDate", date), tag("blockDeviceMapping",
			tag("item", text("deviceName", "/dev/sda1"), tag("ebs", text("deleteOnTermination", false))),
			tag("item", text("deviceName", "/dev/sdb"), text("virtualName", "ephemeral0"))))
	}

	var items []string
	if id := f.Get("ImageId.1"); id != "" {
		items = append(items, image(id, "2026-01-01T00:00:00.000Z"))
	}

	for arch, id := range Images {
		if match, _ := path.Match(f.filters()["name"], "ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-"+arch+"-server-20260201"); match {
			items = append(items, image("ami-00000001", "2025-01-01T00:00:00.000Z"), image(id, "2026-02-01T00:00:00.000Z"))
			if f.Get("Owner.1") != "099720109477" {
				items = append(items, image("ami-00000bad", "2026-03-01T00:00:00.000Z"))
			}
		}
	}
	return tag("imagesSet", items...)
}

// instances serves DescribeInstances, which also shows terminated instances for an hour. If
// Options.PageSize is set, a list that needs several pages begins with an empty one.
func (c *Cloud) instances(q *call, f form) string {
	var found []*Machine
	filters := f.filters()
	for _, m := range c.machines {
		phase := c.phase(m)
		match := !q.other && phase != Invisible && (phase != gone || c.now.Sub(m.ends) < time.Hour)
		for name, value := range filters {
			match = match && m.Labels[strings.TrimPrefix(name, "tag:")] == value
		}
		if after, _ := strconv.Atoi(f.Get("NextToken")); match && m.ID > after {
			found = append(found, m)
		}
	}

	if c.opts.PageSize > 0 && !f.Has("NextToken") && len(found) > c.opts.PageSize {
		return tag("reservationSet") + text("nextToken", 1)
	}

	size, _ := strconv.Atoi(f.Get("MaxResults"))
	page, next := pageOf(c, found, 1, cmp.Or(size, 1000)), ""
	if len(page) < len(found) {
		next = text("nextToken", page[len(page)-1].ID)
	}

	var items []string
	for _, m := range page {
		items = append(items, tag("item", tag("instancesSet", c.instance(m))))
	}
	return tag("reservationSet", items...) + next
}

func (c *Cloud) instance(m *Machine) string {
	states := map[string]string{Starting: "pending", Running: "running", Stopped: "stopped", Strange: "contemplating", Deleting: "shutting-down", gone: "terminated"}
	reasons := map[Refusal]string{
		"": "Client.UserInitiatedShutdown", Quota: "Client.VolumeLimitExceeded", StockOut: "Server.InsufficientInstanceCapacity", Invalid: "Client.InternalError",
	}

	extra := ""
	switch c.phase(m) {
	case Running:
		extra = text("ipAddress", m.IP)
	case gone:
		code := cmp.Or(reasons[m.failure], "Server.InternalError")
		extra = tag("stateReason", text("code", code), text("message", code+": the instance was terminated"))
	}
	if m.IPv6 {
		extra += tag("networkInterfaceSet", tag("item", tag("ipv6AddressesSet", tag("item", text("ipv6Address", fmt.Sprintf("2001:db8::%x", m.ID))))))
	}
	if strings.Contains(m.Request, "MarketType=spot") {
		extra += text("instanceLifecycle", "spot")
	}

	return tag("item", text("instanceId", fmt.Sprintf("i-%017d", m.ID)), text("clientToken", m.Token), text("launchTime", m.created.UTC().Format(time.RFC3339)),
		tag("instanceState", text("name", states[c.phase(m)])), tag("placement", text("availabilityZone", m.Zone)), tagSet(m.Labels), extra)
}

// runInstance returns the zero response on success. A client token is valid within its zone.
func (c *Cloud) runInstance(q *call, f form) response {
	userData, err := base64.StdEncoding.DecodeString(f.Get("UserData"))
	if err != nil || len(userData) > 16<<10 {
		return c.refuse(q, Invalid, "")
	}

	m := Machine{
		Zone: zoneOf(f.Get("NetworkInterface.1.SubnetId")), Image: f.Get("ImageId"), UserData: string(userData), Token: f.Get("ClientToken"),
		Labels: f.tags(), Request: q.body,
	}
	m.Name, m.Type = m.Labels["Name"], f.Get("InstanceType")
	m.IPv6 = c.account.IPv6Subnets && f.Get("NetworkInterface.1.Ipv6AddressCount") != "0"

	for _, earlier := range c.machines {
		switch {
		case m.Token == "" || earlier.Token != m.Token || earlier.Zone != m.Zone:
		case earlier.Request != m.Request:
			return rejectAWS(q, problem{400, "IdempotentParameterMismatch", "Arguments on this idempotent request are inconsistent"})
		case c.phase(earlier) == gone:
			return rejectAWS(q, problem{400, "IdempotentInstanceTerminated", "The client token is associated with a terminated instance"})
		default:
			return response{}
		}
	}

	if p := c.creationProblem(m); p.code != "" {
		return rejectAWS(q, p)
	}

	for _, p := range f.each("NetworkInterface.1.SecurityGroupId", "") {
		m.Firewalls = append(m.Firewalls, f.Get(p))
	}
	c.create(m, q.fault)
	return response{}
}

func (c *Cloud) groups(f form) string {
	var items []string
	for _, g := range c.firewalls {
		if g.Name != f.filters()["group-name"] {
			continue
		}

		var rules []string
		for _, line := range g.Inbound {
			parts := strings.Fields(line)
			rules = append(rules, tag("item", text("ipProtocol", parts[0]), text("fromPort", parts[1]), text("toPort", parts[1]),
				tag("groups"), tag("ipRanges", tag("item", text("cidrIp", parts[2])))))
		}
		items = append(items, tag("item", text("groupId", g.ID), text("groupName", g.Name), tag("ipPermissions", rules...), tagSet(g.Labels)))
	}
	return tag("securityGroupInfo", items...)
}

// changeGroup returns the zero response on success.
func (c *Cloud) changeGroup(q *call, f form, add bool) response {
	g := c.firewall(f.Get("GroupId"))
	if g == nil {
		return rejectAWS(q, problem{400, "InvalidGroup.NotFound", "The security group does not exist"})
	}

	for _, p := range f.each("IpPermissions", ".IpProtocol") {
		for _, r := range f.each(p+".IpRanges", ".CidrIp") {
			line := f.Get(p+".IpProtocol") + " " + f.Get(p+".FromPort") + " " + f.Get(r+".CidrIp")
			if add && slices.Contains(g.Inbound, line) {
				return rejectAWS(q, problem{400, "InvalidPermission.Duplicate", "The rule already exists"})
			}
			if g.Inbound = slices.DeleteFunc(g.Inbound, func(have string) bool { return have == line }); add {
				g.Inbound = append(g.Inbound, line)
			}
		}
	}
	return response{}
}
