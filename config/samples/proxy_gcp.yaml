# A proxy on a Compute Engine VM, where cloud-init installs Squid on Ubuntu. It needs a provider in the operator's
# configuration, and a firewall rule (docs/providers/gcp.md):
#
#   providers:
#   - name: cloud
#     type: gcp
#     gcp:
#       project: crawlers-123456
#       regions: [europe-west3]
#       firewall:
#         manage: true
#         # The networks of the crawlers, the gateway and the operator, which sends the probes.
#         sourceRanges: [198.51.100.0/24, 203.0.113.7/32]
#
# To use your own rule, set firewall: {existingSourceRanges: [its networks]}. The Proxy is rejected unless a rule restricts
# clients, or it has spec.auth and a template that uses ${PROXY_PASSWORD}, as below.
apiVersion: v1
kind: Secret
type: kubernetes.io/basic-auth
metadata:
  name: sample-gcp-credentials
  labels:
    # Without the label the operator cannot see the Secret.
    crawl.example.com/proxy-auth: "true"
stringData:
  # Values used in cloud-init must be 1 to 128 characters of A-Z, a-z, 0-9, '.', '_', '~' and '-'.
  username: crawler
  password: change-me
---
# Many Proxies can share this template. Changing it replaces all their VMs, a few at a time.
apiVersion: v1
kind: Secret
metadata:
  name: sample-gcp-squid
  labels:
    # Without the label the operator cannot see the Secret.
    crawl.example.com/cloud-init: "true"
stringData:
  user-data: |
    #cloud-config
    package_update: true
    packages: [squid, nftables, openssl]
    # Until they are written the package's own configuration holds, which lets in nobody from outside.
    write_files:
    - path: /etc/squid/squid.conf
      defer: true
      content: |
        http_port ${PROXY_PORT}
        visible_hostname egress-proxy
        shutdown_lifetime 1 second
        # Each tunnel takes two descriptors, and systemd's default limit is 1,024.
        max_filedescriptors 16384
        pinger_enable off
        cache deny all
        cache_mem 0 MB
        # Targets learn nothing of the client or the proxy.
        via off
        forwarded_for delete
        httpd_suppress_version_string on
        reply_header_access X-Cache deny all
        reply_header_access X-Cache-Lookup deny all
        # Squid adds a max-age to plain HTTP requests. Send the client's own Cache-Control instead (%' leaves it unescaped), or none.
        acl has_cache_control req_header Cache-Control .
        request_header_access Cache-Control deny all
        request_header_add Cache-Control "%'{Cache-Control}>h" has_cache_control

        auth_param basic program /usr/lib/squid/basic_ncsa_auth /etc/squid/passwd
        auth_param basic children 4 startup=1 idle=1
        auth_param basic realm egress-proxy
        auth_param basic casesensitive on
        acl authenticated proxy_auth REQUIRED
        acl web proto HTTP
        # All that is not the internet: private, link-local (the metadata server, which would hand out this file), loopback.
        # 0.0.0.0 and 255.255.255.255 are others for Squid, so these ranges spare them.
        acl inside dst 0.0.0.1-0.255.255.255 10.0.0.0/8 100.64.0.0/10 127.0.0.0/8 168.63.129.16 169.254.0.0/16
        acl inside dst 172.16.0.0/12 192.0.0.0/24 192.0.2.0/24 192.88.99.0/24 192.168.0.0/16 198.18.0.0/15
        acl inside dst 198.51.100.0/24 203.0.113.0/24 224.0.0.0-255.255.255.254
        acl inside dst ::-::fffe:ffff:ffff ::1:0:0:0-1fff:ffff:ffff:ffff:ffff:ffff:ffff:ffff
        acl inside dst 2001::/23 2001:db8::/32 2002::/16 3fff::/20
        acl inside dst 4000::-ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff
        http_access deny manager
        http_access deny !CONNECT !web
        http_access deny !authenticated
        http_access deny inside
        http_access allow authenticated
        http_access deny all
    # Squid looks names up before it judges. This stands behind it, should one come to mean another address in between.
    - path: /etc/squid/inside.nft
      defer: true
      content: |
        add table inet egress_proxy
        delete table inet egress_proxy
        table inet egress_proxy {
          chain out {
            type filter hook output priority filter; policy accept;
            # Do not negate this match: packets from the kernel, such as IPv6 neighbour discovery, have no user and match neither form.
            meta skuid proxy jump squid
          }
          chain squid {
            ct state established,related accept
            ip daddr 127.0.0.53 udp dport 53 accept
            ip daddr 127.0.0.53 tcp dport 53 accept
            ip daddr { 0.0.0.0/8, 10.0.0.0/8, 100.64.0.0/10, 127.0.0.0/8, 168.63.129.16, 169.254.0.0/16 } reject
            ip daddr { 172.16.0.0/12, 192.0.0.0/24, 192.0.2.0/24, 192.88.99.0/24, 192.168.0.0/16, 198.18.0.0/15 } reject
            ip daddr { 198.51.100.0/24, 203.0.113.0/24, 224.0.0.0/3 } reject
            ip6 daddr != 2000::/3 reject
            ip6 daddr { 2001::/23, 2001:db8::/32, 2002::/16, 3fff::/20 } reject
          }
        }
    - path: /etc/systemd/system/squid.service.d/egress-proxy.conf
      defer: true
      content: |
        [Service]
        ExecStartPre=/usr/sbin/nft -f /etc/squid/inside.nft
        Restart=on-failure
    runcmd:
    - set -eu
    - umask 077
    - hash=$(printf '%s\n' '${PROXY_PASSWORD}' | openssl passwd -6 -stdin)
    - printf '%s:%s\n' '${PROXY_USERNAME}' "$hash" >/etc/squid/passwd
    - chgrp proxy /etc/squid/passwd
    - chmod 0640 /etc/squid/passwd
    - systemctl daemon-reload
    - systemctl restart squid
---
apiVersion: crawl.example.com/v1alpha1
kind: Proxy
metadata:
  name: sample-gcp
spec:
  provider: cloud
  port: 3128
  placement: # zone, machineType and image are required
    zone: europe-west3-a
    machineType: e2-micro
    # The image must run cloud-init: Ubuntu's do, debian-cloud's do not. A family resolves to its newest image.
    image: projects/ubuntu-os-cloud/global/images/family/ubuntu-2404-lts-amd64
  cloudInit:
    secretRef:
      name: sample-gcp-squid
  attributes:
    country: de
  auth:
    secretRef:
      name: sample-gcp-credentials
