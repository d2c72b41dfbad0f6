package dashboard

import (
	"maps"
	"regexp"
	"slices"
	"strings"
)

// refreshOnTime makes Grafana reload a variable's values when the time range changes.
const refreshOnTime = 2

// variablesOf returns the data source and the variables that the queries of panels use.
func variablesOf(panels []Drawn) []Variable {
	used := []string{"datasource"}
	for _, p := range panels {
		for _, t := range p.Targets {
			_, names := Substitute(t.Expr, nil)
			used = append(used, names...)
		}
	}

	return slices.DeleteFunc(variables(), func(v Variable) bool { return !slices.Contains(used, v.Name) })
}

func variables() []Variable {
	source := prometheus()
	labels := func(name, label, description, query, all string) Variable {
		return Variable{
			Name: name, Label: label, Description: description, Type: "query", Datasource: &source, Refresh: refreshOnTime, Sort: 1,
			Query:      map[string]any{"qryType": 1, "query": query, "refId": "Values"},
			IncludeAll: true, AllValue: all, Multi: true, Current: Current{Selected: true, Text: []string{"All"}, Value: []string{"$__all"}},
		}
	}

	return []Variable{
		{
			Name: "datasource", Label: "Data source", Description: "The Prometheus that scrapes the operator", Type: "datasource", Query: "prometheus",
			Refresh: 1, Current: Current{Text: "${DS_PROMETHEUS}", Value: "${DS_PROMETHEUS}"},
		},
		// As in the alerts, one installation is one job. "All" means all jobs of this operator, and
		// not every job, because other programs expose the metrics of controller-runtime and
		// client-go too.
		labels("job", "Job", "The scrape job of an installation", "label_values(proxy_operator_build_info, job)", ""),
		labels("gateway", "Gateway job", "The scrape job of the installation's gateways", "label_values(egress_gateway_connections, job)", ""),
		labels("provider", "Provider", "Providers from the providers file", `label_values(proxy_operator_provider_requests_total{job=~"$job"}, provider)`, ".*"),
		labels("namespace", "Namespace", "Namespaces of Proxies, for panels that show individual Proxies",
			`label_values(proxy_operator_healthcheck_last_duration_seconds{job=~"$job"}, namespace)`, ".*"),
	}
}

// Substitute replaces variables in all three forms that Grafana accepts: $name, ${name} and
// ${name:format}. It leaves variables that are not in values unchanged, and returns their sorted
// names.
func Substitute(expr string, values map[string]string) (filled string, missing []string) {
	unknown := map[string]bool{}
	filled = reference().ReplaceAllStringFunc(expr, func(found string) string {
		name, _, _ := strings.Cut(strings.Trim(found, "${}"), ":")
		value, ok := values[name]
		if !ok {
			unknown[name] = true
			return found
		}
		return value
	})
	return filled, slices.Sorted(maps.Keys(unknown))
}

func reference() *regexp.Regexp {
	return regexp.MustCompile(`\$([A-Za-z_]\w*|\{\w+(:\w+)?\})`)
}
