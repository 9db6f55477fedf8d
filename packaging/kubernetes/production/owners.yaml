apiVersion: apps/v1
kind: StatefulSet
metadata: {name: shop-owner}
spec: {replicas: 2}
