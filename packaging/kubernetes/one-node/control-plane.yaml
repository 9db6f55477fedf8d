apiVersion: apps/v1
kind: StatefulSet
metadata: {name: control-plane}
spec: {replicas: 1}
