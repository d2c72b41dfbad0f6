#!/usr/bin/env bash
# Builds the machines of docs/guides/free-exits.md inside the test's own network and mount namespaces. Proxies reject the
# documentation ranges as destinations, so the addresses are public ones. No packet leaves the namespaces.
set -euo pipefail
[ "$(readlink /proc/self/ns/net)" != "${TEST_OUTER_NETWORK:?only TestFreeExits may run this}" ]

mount -t tmpfs tmpfs /run
mkdir /run/sshd .ssh server
cat >hosts <<END
127.0.0.1 localhost
11.9.0.1 ip.example shop.example only4.example
2a00:9::1 ip.example
11.9.0.2 crawler.example
11.9.0.3 server.example
11.9.0.4 gate.vendor.example
END
cat >passwd <<END
root:*:0:0::$PWD:/bin/sh
you:*:0:0::$PWD/server:/bin/sh
tunnel:*:0:0::$PWD:/bin/sh
sshd:*:65534:65534::/run/sshd:/bin/false
END
printf 'passwd: files\ngroup: files\nhosts: files\n' >nsswitch.conf
for file in hosts passwd nsswitch.conf; do
  mount --bind "$file" "/etc/$file"
done
ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519
echo "* $(cat .ssh/id_ed25519.pub)" >.ssh/known_hosts
(umask 077 && echo user:password >acme.txt)

ip link add internet up type bridge
ip address add 11.9.0.1/24 dev internet
ip address add 2a00:9::1/64 dev internet nodad
n=2
for machine in host server vendor router; do
  ip netns add $machine
  ip link add $machine up master internet type veth peer eth0 netns $machine
  ip netns exec $machine sysctl -qw net.ipv6.conf.eth0.accept_dad=0
  ip -n $machine link set lo up
  ip -n $machine link set eth0 up
  ip -n $machine address add 11.9.0.$((n++))/24 dev eth0
done
ip -n host address add 2a00:9::2/64 dev eth0 nodad
ip route add 2001:db8:1::/64 via 2a00:9::2

ip netns add home
ip -n router link add lan up type veth peer eth0 netns home
ip -n router address add 192.168.1.1/24 dev lan
ip -n home link set lo up
ip -n home link set eth0 up
ip -n home address add 192.168.1.2/24 dev eth0
ip -n home route add default via 192.168.1.1
ip netns exec router sysctl -qw net.ipv4.ip_forward=1
ip netns exec router nft 'add table nat; add chain nat out { type nat hook postrouting priority 100; }; add rule nat out oif eth0 masquerade'
