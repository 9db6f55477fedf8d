# The services require their secret. The control plane trusts every caller, so these rules are its only protection.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: gateway}
spec:
  podSelector: {matchLabels: {app.kubernetes.io/name: shop, app.kubernetes.io/component: gateway}}
  ingress:
    - ports: [{port: http}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: shop}
spec:
  podSelector: {matchLabels: {app.kubernetes.io/name: shop}}
  ingress:
    # The gateway reaches the components on free ports, which they register.
    - from: [{podSelector: {matchLabels: {app.kubernetes.io/name: shop}}}]
    - from: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}}]
      ports: [{port: http}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: control-plane}
spec:
  podSelector: {matchLabels: {app.kubernetes.io/name: control-plane}}
  ingress:
    - from: [{podSelector: {matchLabels: {app.kubernetes.io/name: control-plane}}}]
      ports: [{port: client}, {port: peer}]
    - from: [{podSelector: {matchLabels: {app.kubernetes.io/name: shop}}}]
      ports: [{port: client}]
    - from: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}}]
      ports: [{port: metrics}]
