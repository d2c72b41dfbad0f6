# Keep the definitions, and with them every Proxy, when the release is uninstalled. Whoever turns this off loses all objects
# with `helm uninstall`, and has to remove them before, while the operator still runs: docs/getting-started/install.md.
keep: true
# Further annotations of the definitions.
annotations: {}
