apiVersion: apps/v1
kind: Deployment
metadata: {name: shop-cart}
$patch: delete
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: shop-cart}
$patch: delete
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: shop-cart}
$patch: delete
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: shop-inventory}
$patch: delete
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: shop-inventory}
$patch: delete
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: shop-inventory}
$patch: delete
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: shop-payment}
$patch: delete
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: shop-payment}
$patch: delete
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: shop-payment}
$patch: delete
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: shop-order}
$patch: delete
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: shop-order}
$patch: delete
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: shop-order}
$patch: delete
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: shop-mail}
$patch: delete
---
apiVersion: v1
kind: Service
metadata: {name: shop-mail}
$patch: delete
