# Metrics of the type Pods need prometheus-adapter. A pod opens up to four connections: raise max_connections with maxReplicas.
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: shop-gateway}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: shop-gateway}
  minReplicas: 2
  maxReplicas: 4
  metrics:
    - {type: Resource, resource: {name: cpu, target: {type: AverageValue, averageValue: 700m}}}
    - {type: Pods, pods: {metric: {name: apus_gateway_active_connections}, target: {type: AverageValue, averageValue: "2000"}}}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: shop-dashboard}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: shop-dashboard}
  minReplicas: 2
  maxReplicas: 4
  metrics:
    - {type: Resource, resource: {name: cpu, target: {type: AverageValue, averageValue: 700m}}}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: shop-user}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: shop-user}
  minReplicas: 2
  maxReplicas: 4
  metrics:
    - {type: Resource, resource: {name: cpu, target: {type: AverageValue, averageValue: 700m}}}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: shop-auth}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: shop-auth}
  minReplicas: 2
  maxReplicas: 4
  metrics:
    - {type: Resource, resource: {name: cpu, target: {type: AverageValue, averageValue: 700m}}}
