apiVersion: v1
kind: ConfigMap
metadata: {name: settings}
data:
  # The members that create the control plane. Do not change it afterwards; further replicas join by themselves.
  FOUNDERS: "3"
  APUS_ENDPOINTS: http://control-plane-0.control-plane:2379,http://control-plane-1.control-plane:2379,http://control-plane-2.control-plane:2379
