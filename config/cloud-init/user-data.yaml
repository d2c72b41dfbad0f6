#cloud-config
# Installs Squid on Ubuntu 24.04 or Debian 12. See docs/providers/cloud-init.md.
package_update: true
packages: [squid, nftables, openssl]
# These files are written after the packages are installed. Until then, Squid's default configuration rejects remote clients.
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
    reply_header_access Cache-Status deny all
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
    # Non-public destinations. They include the metadata server, which would return this file with the password.
    # Squid gives 0.0.0.0 and 255.255.255.255 a special meaning, so the ranges leave them out.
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
# The kernel blocks the same destinations, in case a name resolves to another address after Squid has checked it.
- path: /etc/squid/inside.nft
  defer: true
  content: |
    add table inet egress_proxy
    delete table inet egress_proxy
    table inet egress_proxy {
      set resolvers4 { type ipv4_addr; }
      set resolvers6 { type ipv6_addr; }
      chain out {
        type filter hook output priority filter; policy accept;
        # Do not negate this match: packets from the kernel, such as IPv6 neighbour discovery, have no user and match neither form.
        meta skuid proxy jump squid
      }
      chain squid {
        ct state established,related accept
        ip daddr @resolvers4 meta l4proto { tcp, udp } th dport 53 accept
        ip6 daddr @resolvers6 meta l4proto { tcp, udp } th dport 53 accept
        # The VM's own public address would lead to its other ports from behind the cloud's firewall.
        oifname "lo" reject
        ip daddr { 0.0.0.0/8, 10.0.0.0/8, 100.64.0.0/10, 127.0.0.0/8, 168.63.129.16, 169.254.0.0/16 } reject
        ip daddr { 172.16.0.0/12, 192.0.0.0/24, 192.0.2.0/24, 192.88.99.0/24, 192.168.0.0/16, 198.18.0.0/15 } reject
        ip daddr { 198.51.100.0/24, 203.0.113.0/24, 224.0.0.0/3 } reject
        ip6 daddr != 2000::/3 reject
        ip6 daddr { 2001::/23, 2001:db8::/32, 2002::/16, 3fff::/20 } reject
      }
    }
# Loads the rules and allows DNS queries to the VM's resolvers, which usually have non-public addresses.
- path: /etc/squid/inside.sh
  defer: true
  content: |
    set -eu
    nft -f /etc/squid/inside.nft
    while read -r key address rest || [ -n "$key" ]; do
      case $key/$address in
        nameserver/*%*) ;;
        nameserver/*:*) nft add element inet egress_proxy resolvers6 "{ $address }" ;;
        nameserver/*) nft add element inet egress_proxy resolvers4 "{ $address }" ;;
      esac
    done </etc/resolv.conf
- path: /etc/systemd/system/squid.service.d/egress-proxy.conf
  defer: true
  content: |
    [Service]
    ExecStartPre=/bin/sh /etc/squid/inside.sh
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
