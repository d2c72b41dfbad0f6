# Runs an unchanged crawler's image in a team's namespace (docs/guides/cluster-crawler.md).
apiVersion: batch/v1
kind: CronJob
metadata:
  name: crawler
spec:
  schedule: "0 3 * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: Never
          securityContext: {runAsNonRoot: true, runAsUser: 65532, seccompProfile: {type: RuntimeDefault}}
          containers:
          - name: crawler
            image: curlimages/curl
            command: [curl, -sS, --fail, --max-time, "180", "https://shop.example/"]
            envFrom:
            - secretRef: {name: egress-proxies}
            env:
            # Keep this. While the Secret is empty, it stops the crawler from starting without a proxy.
            - name: https_proxy
              valueFrom: {secretKeyRef: {name: egress-proxies, key: https_proxy}}
            volumeMounts:
            - {name: ca, mountPath: /etc/egress-proxies}
            securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumes:
          - name: ca
            configMap:
              name: egress-proxies
              items: [{key: ca.crt, path: ca.crt}]
