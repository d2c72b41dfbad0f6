apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
- crawl.example.com_budgets.yaml
- crawl.example.com_providerhealths.yaml
- crawl.example.com_proxies.yaml
- crawl.example.com_proxypools.yaml
- crawl.example.com_sites.yaml
