bases: [../stored]
patchesStrategicMerge: [keys.yaml]
