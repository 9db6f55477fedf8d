bases: [../part]
patchesStrategicMerge: [database.yaml]
