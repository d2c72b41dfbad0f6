# The base installation. Your overlay must set the image and provide the Secret egress-proxies-discovery, with the API token under
# the key `token`. See config/samples/overlay.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: egress-proxies-system
resources:
- namespace.yaml
- ../crd
- ../rbac
- ../manager
