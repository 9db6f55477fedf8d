resources: [control-plane, gateway, dashboard, user, auth, owner, settings.yaml, service.yaml, network-policies.yaml]
