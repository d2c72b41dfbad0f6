# A merge patch for Argo CD's ConfigMap argocd-cm. The check gives the same verdicts as kstatus; see docs/guides/gitops.md.
data:
  resource.customizations.health.crawl.example.com_Proxy: &check |
    local status = obj.status or {}
    if obj.metadata.deletionTimestamp ~= nil then
      return {status = "Progressing", message = "the object is being deleted"}
    end
    if status.observedGeneration ~= obj.metadata.generation then
      return {status = "Progressing", message = "the operator has not seen this spec yet"}
    end
    local health = {status = "Healthy", message = ""}
    for _, condition in ipairs(status.conditions or {}) do
      if condition.type == "Stalled" and condition.status == "True" then
        return {status = "Degraded", message = condition.message}
      elseif condition.type == "Reconciling" and condition.status == "True" then
        return {status = "Progressing", message = condition.message}
      elseif condition.type == "Ready" and condition.status ~= "True" then
        health = {status = "Progressing", message = condition.message}
      end
    end
    return health
  resource.customizations.health.crawl.example.com_ProxyPool: *check
  resource.customizations.health.crawl.example.com_Site: *check
  resource.customizations.health.crawl.example.com_Budget: *check
