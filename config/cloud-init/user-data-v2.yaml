#cloud-config
# Installs Squid on Ubuntu 24.04 or Debian 12. See docs/providers/cloud-init.md.
write_files:
- path: /etc/squid/egress-proxy.conf
  content: |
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
    # Non-public destinations. They include the metadata server, which would return this file with its secrets.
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
- path: /etc/systemd/system/squid.service.d/inside.conf
  content: |
    [Unit]
    # The package would start Squid before it is configured.
    ConditionPathExists=/etc/squid/passwd
    [Service]
    ExecStartPre=/bin/sh /etc/squid/inside.sh
    Restart=on-failure
# A restart drops all tunnels, so automatic upgrades leave out Squid, and needrestart only lists services.
- path: /etc/apt/apt.conf.d/99egress-proxy
  content: |
    Unattended-Upgrade::Package-Blacklist { "squid"; };
- path: /etc/needrestart/conf.d/99egress-proxy.conf
  content: |
    $nrconf{restart} = 'l';
runcmd:
- |
  # This comes before set -u: an operator without spec.tls leaves both variables to the shell, in which they are empty.
  cert="${PROXY_TLS_CERT}"
  key="${PROXY_TLS_KEY}"
  set -eu

  # cloud-init's own installation gives up after one failure. At first boot, apt is often locked or a mirror is unreachable.
  export DEBIAN_FRONTEND=noninteractive
  installed() { [ "$(dpkg -s squid nftables openssl 2>/dev/null | grep -c '^Status: .* ok installed$')" = 3 ]; }
  until installed; do
    dpkg --force-confold --configure -a || true
    apt-get -q update || true
    apt-get -qy -o DPkg::Lock::Timeout=60 -o DPkg::Options::=--force-confold install squid nftables openssl || sleep 10
  done

  umask 027
  cd /etc/squid
  listen='http_port ${PROXY_PORT}'
  if [ -n "$cert$key" ]; then
    printf '%s' "$cert" | base64 -d >tls.crt
    printf '%s' "$key" | base64 -d >tls.key
    chgrp proxy tls.crt tls.key
    listen='https_port ${PROXY_PORT} tls-cert=/etc/squid/tls.crt tls-key=/etc/squid/tls.key'
  fi
  printf '%s\n' "$listen" 'include /etc/squid/egress-proxy.conf' >squid.conf
  hash=$(printf '%s\n' '${PROXY_PASSWORD}' | openssl passwd -6 -stdin)
  printf '%s:%s\n' '${PROXY_USERNAME}' "$hash" >passwd
  chgrp proxy passwd squid.conf
  systemctl daemon-reload
  systemctl restart squid
