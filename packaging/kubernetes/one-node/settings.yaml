apiVersion: v1
kind: ConfigMap
metadata: {name: settings}
data:
  FOUNDERS: "1"
  APUS_ENDPOINTS: http://control-plane-0.control-plane:2379
