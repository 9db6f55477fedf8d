resources: [stateful-set.yaml]
configMapGenerator: [{name: member, files: [member.sh]}]
