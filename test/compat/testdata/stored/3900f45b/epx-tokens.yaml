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
    token: JKCLSI7MGN4F7TGBZPE6BFYXS6
  - name: team
    namespaces:
      - default
    token: TMWF5PYOIREEGXZH3HIGQ7MU7Z
