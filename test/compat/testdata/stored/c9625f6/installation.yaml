KubeSystemUID: 91c9481f-a636-40eb-bda4-d9fc171859c5
Owner:
  Cluster: 3a21744d8e431d2b2b60
  Installation: ace5f68cf153f9f1027c
