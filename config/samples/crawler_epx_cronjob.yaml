# Runs an unchanged crawler's image under epx run, which also catches clients that ignore the proxy variables
# (docs/guides/cluster-crawler.md). Set the first image to that of your operator.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: crawler-epx
spec:
  schedule: "0 3 * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: Never
          securityContext: {runAsNonRoot: true, runAsUser: 65532, seccompProfile: {type: RuntimeDefault}}
          initContainers:
          - name: epx
            image: registry.example.com/egress-proxies-operator:my-build
            command: [epx, copy-to, /epx]
            volumeMounts:
            - {name: epx, mountPath: /epx}
            securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          containers:
          - name: crawler
            image: curlimages/curl
            command: [/epx/epx, run, --inspect, --]
            args: [curl, -sS, --fail, --max-time, "180", "https://shop.example/"]
            envFrom:
            - secretRef: {name: egress-proxies}
            env:
            # Keep this. While the Secret is empty, it makes the crawler wait instead of failing.
            - name: https_proxy
              valueFrom: {secretKeyRef: {name: egress-proxies, key: https_proxy}}
            volumeMounts:
            - {name: ca, mountPath: /etc/egress-proxies}
            - {name: epx, mountPath: /epx, readOnly: true}
            - {name: tmp, mountPath: /tmp}
            securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumes:
          - name: ca
            configMap:
              name: egress-proxies
              items: [{key: ca.crt, path: ca.crt}, {key: inspection-ca.crt, path: inspection-ca.crt}]
          - {name: epx, emptyDir: {}}
          - {name: tmp, emptyDir: {}}
