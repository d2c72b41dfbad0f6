providers:
- name: host
  type: local
  local:
    host: host-a
    stateDir: /var/lib/egress-proxies
    binary: /usr/local/bin/egress-proxy
    allowDestinations: [127.0.0.0/8]
    pool:
    - listen: 127.0.132.0/29
- name: cloud
  type: gcp
  gcp:
    project: project-a
    endpoint: http://127.0.0.1:8080
    anonymous: true
    firewall: {existingSourceRanges: [10.0.0.0/8]}
