# Stops the traffic through the proxies of this namespace that have the attribute source: acme once it has cost 20 in a day (UTC).
# The cost comes from each proxy's spec.price.perGB. To limit the volume instead, replace maxCost with maxBytes: 50G.
apiVersion: crawl.example.com/v1alpha1
kind: Budget
metadata:
  name: sample-acme
spec:
  selector:
    source: acme
  period: Day
  maxCost: "20"
