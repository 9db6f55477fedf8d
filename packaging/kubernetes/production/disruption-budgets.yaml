apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: control-plane}
spec: {maxUnavailable: 1, selector: {matchLabels: {app.kubernetes.io/name: control-plane}}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: shop-gateway}
spec: {maxUnavailable: 1, selector: {matchLabels: {app.kubernetes.io/name: shop, app.kubernetes.io/component: gateway}}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: shop-dashboard}
spec: {maxUnavailable: 1, selector: {matchLabels: {app.kubernetes.io/name: shop, app.kubernetes.io/component: dashboard}}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: shop-user}
spec: {maxUnavailable: 1, selector: {matchLabels: {app.kubernetes.io/name: shop, app.kubernetes.io/component: user}}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: shop-auth}
spec: {maxUnavailable: 1, selector: {matchLabels: {app.kubernetes.io/name: shop, app.kubernetes.io/component: auth}}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: shop-owner}
spec: {maxUnavailable: 1, selector: {matchLabels: {app.kubernetes.io/name: shop, app.kubernetes.io/component: owner}}}
