# The IAM role of a gcp provider, for gcloud iam roles create. See docs/providers/gcp.md.
title: Egress proxies operator
stage: GA
includedPermissions:
- compute.instances.create
- compute.instances.get
- compute.instances.list
- compute.instances.delete
- compute.instances.setLabels
- compute.instances.setTags
- compute.instances.setMetadata
- compute.disks.create
- compute.disks.get
- compute.disks.list
- compute.disks.delete
- compute.disks.setLabels
- compute.zoneOperations.list
- compute.zones.list
- compute.regions.list # optional, to report quotas
- compute.machineTypes.get # optional, for epx doctor
- compute.networks.get # optional, for epx doctor
- compute.subnetworks.get # optional, for epx doctor
- compute.subnetworks.use
- compute.subnetworks.useExternalIp
# Only for firewall.manage:
- compute.firewalls.get
- compute.firewalls.create
- compute.firewalls.update
- compute.firewalls.delete
- compute.networks.updatePolicy
- compute.globalOperations.get # optional, to report failed changes
