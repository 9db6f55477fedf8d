extension ServerFlag {
    private static let writeTheCluster = "list the nodes in --initial-cluster name=http://host:2380,…"

    static let clustering: [ServerFlag] = [
        ServerFlag(
            name: "initial-advertise-peer-urls", kind: .urls, standard: "http://localhost:2380",
            help: "URLs at which the other nodes reach this one, as in --initial-cluster."),
        ServerFlag(
            name: "initial-cluster", standard: "default=http://localhost:2380",
            help: """
                The nodes of a new cluster: name=peer URL, separated by commas. The same on each node; \
                read only at the first start.
                """),
        ServerFlag(
            name: "initial-cluster-state", kind: .choice(["new", "existing"]), standard: "new",
            help: "`new` to create a cluster; `existing` to join one, after `member add`."),
        ServerFlag(
            name: "initial-cluster-token", standard: "etcd-cluster",
            help: "Distinguishes clusters whose nodes have the same names and URLs."),
        ServerFlag(
            name: "advertise-client-urls", kind: .urls, standard: "http://localhost:2379",
            help: "URLs at which clients reach this node; required with --listen-client-urls."),
        ServerFlag(
            name: "strict-reconfig-check", kind: .truth, standard: "true",
            help: "Reject membership changes that could lose the quorum."),
        ServerFlag(
            name: "auto-compaction-mode", kind: .choice(["periodic", "revision"]), standard: "periodic",
            help: "Unit of --auto-compaction-retention: time or revisions."),
        ServerFlag(
            name: "auto-compaction-retention", standard: "0",
            help: """
                History to keep: a time such as `5m` or `1h` (`1` is one hour) if periodic, otherwise a number of \
                revisions. 0 keeps all.
                """),
        ServerFlag(
            name: "discovery",
            help: "Find the nodes with a discovery service.", effect: .unsupported(writeTheCluster)),
        ServerFlag(name: "discovery-srv", help: "Find the nodes with DNS.", effect: .unsupported(writeTheCluster)),
        ServerFlag(
            name: "discovery-endpoints",
            help: "Find the nodes with a discovery service.", effect: .unsupported(writeTheCluster)),
        ServerFlag(
            name: "discovery-token",
            help: "Find the nodes with a discovery service.", effect: .unsupported(writeTheCluster)),
        ServerFlag(
            name: "proxy", kind: .choice(["off", "readonly", "on"]), standard: "off",
            help: "Forward requests to a cluster.",
            effect: .unsupported(
                "a node serves its own data, and would respond from an empty store; give clients the cluster's URLs")),
        ServerFlag(
            name: "force-new-cluster", kind: .truth, standard: "false",
            help: "Create a cluster of one node from its data.",
            effect: .unsupported("restore a snapshot into a new data directory instead: `apus ctl snapshot restore`")),
    ]
}
