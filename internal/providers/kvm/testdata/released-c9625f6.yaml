Domain: |-
  <domain type="qemu">
    <name>proxy-chszj5ebswgbbyyb</name>
    <uuid>172e2063-12ab-5ff6-a428-1e6cbc16168d</uuid>
    <title>egress proxy</title>
    <metadata><instance xmlns="https://crawl.example.com/xmlns/egress-proxies-operator/1" managed="true" uid="00000000-0000-4000-8000-000000000001" namespace="crawlers" name="exit-1" installation="kvm-test" cluster="cluster-a" spec="v1-0123456789abcdef" attempt="1" port="3128" mac="52:19:64:91:1e:b8" host="hv-a" pool="default" network="default" created="2026-03-01T12:00:00Z"></instance></metadata>
    <memory unit="MiB">512</memory>
    <vcpu>1</vcpu>
    <os>
      <type machine="q35">hvm</type>
      <boot dev="hd"></boot>
    </os>
    <features>
      <acpi></acpi>
      <apic></apic>
    </features>
    <clock offset="utc"></clock>
    <on_poweroff>destroy</on_poweroff>
    <on_reboot>restart</on_reboot>
    <on_crash>destroy</on_crash>
    <devices>
      <disk type="file" device="disk">
        <driver name="qemu" type="qcow2" discard="unmap"></driver>
        <source file="/var/lib/libvirt/images/proxy-chszj5ebswgbbyyb.00000000-0000-4000-8000-000000000001.1.3abd5df2dfa7e53f.disk.qcow2"></source>
        <target dev="vda" bus="virtio"></target>
      </disk>
      <disk type="file" device="disk">
        <driver name="qemu" type="raw"></driver>
        <source file="/var/lib/libvirt/images/proxy-chszj5ebswgbbyyb.00000000-0000-4000-8000-000000000001.1.3abd5df2dfa7e53f.seed.iso"></source>
        <target dev="vdb" bus="virtio"></target>
        <readonly></readonly>
      </disk>
      <controller type="usb" model="none"></controller>
      <interface type="network">
        <mac address="52:19:64:91:1e:b8"></mac>
        <source network="default"></source>
        <model type="virtio"></model>
      </interface>
      <serial type="pty"></serial>
      <channel type="unix">
        <target type="virtio" name="org.qemu.guest_agent.0"></target>
      </channel>
      <memballoon model="none"></memballoon>
      <rng model="virtio">
        <backend model="random">/dev/urandom</backend>
      </rng>
    </devices>
  </domain>
Instance:
  CreatedAt: "2026-03-01T12:00:00Z"
  Err: null
  ExitAddress: ""
  ID: hosts/hv-a/domains/proxy-chszj5ebswgbbyyb
  IP: 192.168.122.3
  Identity: 172e2063-12ab-5ff6-a428-1e6cbc16168d
  Left: false
  Marks:
    attempt: 1
    cluster: cluster-a
    installation: kvm-test
    name: exit-1
    namespace: crawlers
    spec: v1-0123456789abcdef
    uid: 00000000-0000-4000-8000-000000000001
  Message: ""
  Port: 3128
  State: Running
Volumes:
- proxy-chszj5ebswgbbyyb.00000000-0000-4000-8000-000000000001.1.3abd5df2dfa7e53f.disk.qcow2
- proxy-chszj5ebswgbbyyb.00000000-0000-4000-8000-000000000001.1.3abd5df2dfa7e53f.seed.iso
