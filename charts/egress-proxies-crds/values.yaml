# Keep the CRDs, and therefore every ProxyPool and Proxy, when the release is uninstalled. If false, `helm uninstall` deletes them all,
# so delete them first while the operator is still running. See docs/getting-started/install.md.
keep: true
# Additional annotations for the CRDs.
annotations: {}
