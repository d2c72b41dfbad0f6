# The file that the operator reads from --providers-config.
providers:
- name: hypervisors
  type: kvm
  kvm:
    hosts:
    - name: kvm1
      address: kvm1.example.net
      user: egress-proxies
      keyFile: /etc/kvm-ssh/key
      knownHostsFile: /etc/kvm-ssh/known_hosts
      pool: egress # docs/providers/kvm.md, "Prepare a hypervisor"
      # The operator and the crawlers must reach this network. It should give each guest its own exit address.
      network: egress
    images:
      debian-12:
        url: https://images.example.net/debian-12-genericcloud-amd64.qcow2
        # Replace this placeholder with the `sha256sum` of the file.
        sha256: "0000000000000000000000000000000000000000000000000000000000000000"
    machineTypes:
      small: {vcpus: 1, memoryMiB: 512, diskGiB: 4}
