package fakecloud

import (
	"encoding/json"
	"net/http"
	"strings"

	"golang.org/x/crypto/ssh"
)

const projectLabel = "proxy-operator-project"

// projects returns the values of the project label on Hetzner's SSH keys.
func (c *Cloud) projects() []string {
	if c.account.NoSSHKey {
		return c.addedProjects
	}
	return append([]string{hetznerProject}, c.addedProjects...)
}

// Projects returns the values of the project label on Hetzner's SSH keys.
func (c *Cloud) Projects() []string {
	defer c.lock()()
	return c.projects()
}

func (c *Cloud) hetznerKeys(q *call) response {
	var keys []object
	selector := q.URL.Query().Get("label_selector")
	for i, project := range c.projects() {
		if selector == projectLabel || selector == projectLabel+"="+project {
			keys = append(keys, object{"id": 7 + i, "name": project, "labels": object{projectLabel: project}})
		}
	}
	return c.hetznerList(q, "ssh_keys", keys)
}

func (c *Cloud) addHetznerKey(q *call) response {
	var in struct {
		Name      string
		PublicKey string `json:"public_key"`
		Labels    map[string]string
	}
	if json.Unmarshal([]byte(q.body), &in) != nil || in.Name == "" || !hetznerLabel.MatchString(in.Labels[projectLabel]) {
		return c.refuse(q, Invalid, "")
	}
	if _, _, _, _, err := ssh.ParseAuthorizedKey([]byte(in.PublicKey)); err != nil {
		return c.refuse(q, Invalid, "invalid public key")
	}

	if !q.other {
		c.addedProjects = append(c.addedProjects, in.Labels[projectLabel])
	}
	return jsonResponse(http.StatusCreated, object{"ssh_key": object{"id": 6 + len(c.projects()), "name": in.Name, "labels": in.Labels}})
}

func (c *Cloud) digitalOceanKeys(q *call) response {
	var keys []object
	if !c.account.NoSSHKey {
		keys = []object{{"id": 7, "name": "crawlers", "fingerprint": "3b:16:bf:e4:8b:00:8b:b8:59:8c:a9:d3:f0:19:45:fa"}}
	}

	q.other = false // The other team has a key too.
	return c.digitalOceanList(q, "ssh_keys", keys)
}

// subnetIDs returns the subnets that a DescribeSubnets asks for.
func (c *Cloud) subnetIDs(f form) (ids []string) {
	for _, p := range f.each("SubnetId", "") {
		ids = append(ids, f.Get(p))
	}
	if f.filters()["default-for-az"] == "true" && !c.account.NoDefaultVPC {
		for _, zone := range c.Kind.Places() {
			ids = append(ids, "subnet-0000000"+strings.TrimPrefix(zone, awsRegion))
		}
	}
	return ids
}
