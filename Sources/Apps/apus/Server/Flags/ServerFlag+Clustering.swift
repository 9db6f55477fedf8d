extension ServerFlag {
    private static let writeTheCluster = "list the nodes in --initial-cluster name=http://host:2380,…"

    static let clustering: [ServerFlag] = [
        ServerFlag(
            name: "initial-advertise-peer-urls", kind: .urls, standard: "http://localhost:2380", section: .clustering,
            help: "URLs at which the other nodes reach this one, as in --initial-cluster."),
        ServerFlag(
            name: "initial-cluster", kind: .text, standard: "default=http://localhost:2380", section: .clustering,
            help: """
                The nodes of a new cluster: name=peer URL, separated by commas. The same on each node; \
                read only at the first start.
                """),
        ServerFlag(
            name: "initial-cluster-state", kind: .choice(["new", "existing"]), standard: "new", section: .clustering,
            help: "`new` to create a cluster; `existing` to join one, after `member add`."),
        ServerFlag(
            name: "initial-cluster-token", kind: .text, standard: "etcd-cluster", section: .clustering,
            help: "Distinguishes clusters whose nodes have the same names and URLs."),
        ServerFlag(
            name: "advertise-client-urls", kind: .urls, standard: "http://localhost:2379", section: .clustering,
            help: "URLs at which clients reach this node; required with --listen-client-urls."),
        ServerFlag(
            name: "strict-reconfig-check", kind: .truth, standard: "true", section: .clustering,
            help: "Reject membership changes that could lose the quorum."),
        ServerFlag(
            name: "auto-compaction-mode", kind: .choice(["periodic", "revision"]), standard: "periodic",
            section: .clustering, help: "Unit of --auto-compaction-retention: time or revisions."),
        ServerFlag(
            name: "auto-compaction-retention", kind: .text, standard: "0", section: .clustering,
            help: """
                History to keep: a time such as `5m` or `1h` (`1` is one hour) if periodic, otherwise a number of \
                revisions. 0 keeps all.
                """),
        ServerFlag(
            name: "discovery", kind: .text, standard: "", section: .clustering,
            help: "Find the nodes with a discovery service.", effect: .refused(writeTheCluster)),
        ServerFlag(
            name: "discovery-srv", kind: .text, standard: "", section: .clustering,
            help: "Find the nodes with DNS.", effect: .refused(writeTheCluster)),
        ServerFlag(
            name: "discovery-endpoints", kind: .text, standard: "", section: .clustering,
            help: "Find the nodes with a discovery service.", effect: .refused(writeTheCluster)),
        ServerFlag(
            name: "discovery-token", kind: .text, standard: "", section: .clustering,
            help: "Find the nodes with a discovery service.", effect: .refused(writeTheCluster)),
        ServerFlag(
            name: "proxy", kind: .choice(["off", "readonly", "on"]), standard: "off", section: .clustering,
            help: "Forward requests to a cluster.",
            effect: .refused(
                "a node serves its own data, and would respond from an empty store; give clients the cluster's URLs")),
        ServerFlag(
            name: "force-new-cluster", kind: .truth, standard: "false", section: .clustering,
            help: "Create a cluster of one node from its data.",
            effect: .refused("restore a snapshot into a new data directory instead: `apus ctl snapshot restore`")),
    ]
}
