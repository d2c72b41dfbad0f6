package docs

// These are names that the pages mention, but that belong to other programs.
var (
	foreign = []string{
		"ignoreHTTPSErrors", // an option of Playwright
		// Kubernetes and related projects.
		"subPath", "imagePullSecrets", "holderIdentity", "renewTime", "podMonitorSelector", "podMonitorNamespaceSelector", "ruleSelector",
		"Terminating",                       // a phase of namespaces
		"status.patch",                      // a span
		"controllerGroup", "controllerKind", // keys of controller-runtime's log lines
		// Google Cloud's permissions, a constraint and variables.
		"setLabels", "setMetadata", "useExternalIp", "updatePolicy", "setServiceAccount", "serviceAccounts", "actAs", "vmExternalIpAccess",
		"GOOGLE_APPLICATION_CREDENTIALS", "CLUSTER_PROJECT",
		"PermitOpen", "AllowTcpForwarding", // sshd_config
		"respectRobotsTxtFile", "PoolManager", "ControlPersist", "SA_RESTART", // Crawlee, urllib3, ssh and sigaction
		"WithTransport",                // Colly
		"ignoreDifferences",            // Argo CD
		"DOWNLOAD_DELAY",               // Scrapy
		"DOWNLOAD_TIMEOUT",             // Scrapy
		"disableNameSuffixHash",        // kustomize
		"ERR_TUNNEL_CONNECTION_FAILED", // Chromium
	}

	foreignFlags = []string{
		"--disable-background-networking", "--disable-component-update", // Chromium
		"--cascade", "--delete-emptydir-data", // kubectl
		"--reset-then-reuse-values",                                                                                      // Helm
		"--proxy-user", "--proxy-pinnedpubkey", "--cacert", "--insecure", "--connect-timeout", "--noproxy", "--max-time", // curl
	}

	// foreignGroups are the API groups of the kinds that a plain API server does not have.
	foreignGroups = []string{"kustomize.config.k8s.io", "monitoring.coreos.com"}

	// madeByReaders is the directory that readers create when they follow a page.
	madeByReaders = "config/samples/mine"
)
