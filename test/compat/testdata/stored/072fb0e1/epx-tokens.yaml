tokens:
  - name: agent
    selector:
      name: pooled
    observer: true
    hosts:
      allow:
        - shop.example
      deny:
        - ads.shop.example
    token: 2PKK7ZIETIHDACCKPB3U5NO6IL
  - name: team
    namespaces:
      - default
    token: YLTLA64HRNTUOWNO5TQT2RHCU7
  - name: alice
    gatewayOnly: true
    token: EJ24POZUNC7AH37KPB2Y5K5YRV
