extension ServerFlag {
    static let tuning: [ServerFlag] = [
        ServerFlag(
            name: "heartbeat-interval", kind: .number(milliseconds, unit: "milliseconds"), standard: "100",
            help: "Time between heartbeats of the leader; about the round-trip time between nodes."),
        ServerFlag(
            name: "election-timeout", kind: .number(milliseconds, unit: "milliseconds"), standard: "1000",
            help:
                "Time without a heartbeat after which a follower starts an election; at least 5 heartbeats. The same on each node."
        ),
        ServerFlag(
            name: "snapshot-count", kind: .number(0...Int64.max, unit: "entries"), standard: "100000",
            help: "Log entries between snapshots.",
            effect: .none("a snapshot is taken after 64 MiB of changes, without blocking requests")),
        ServerFlag(
            name: "grpc-keepalive-min-time", kind: .duration, standard: "5s",
            help: "Minimum time between pings of a client; one that pings more often is disconnected."),
        ServerFlag(
            name: "grpc-keepalive-interval", kind: .duration, standard: "2h",
            help: "Time without traffic after which a client is pinged; 0 for never."),
        ServerFlag(
            name: "grpc-keepalive-timeout", kind: .duration, standard: "20s",
            help: "Time after which a client that does not respond to a ping is disconnected."),
        ServerFlag(
            name: "experimental-watch-progress-notify-interval", kind: .duration, standard: "10m",
            help: "Time between progress notifications for watches that request them.",
            aliases: ["watch-progress-notify-interval"]),
        ServerFlag(
            name: "experimental-corrupt-check-time", kind: .duration, standard: "0s",
            help: "Time between comparisons of the nodes' data hashes; 0 for never.", aliases: ["corrupt-check-time"]),
        ServerFlag(
            name: "experimental-compact-hash-check-enabled", kind: .truth, standard: "false",
            help: "Compare the nodes' data hashes every --experimental-compact-hash-check-time."),
        ServerFlag(
            name: "experimental-compact-hash-check-time", kind: .duration, standard: "1m",
            help: "Time between those comparisons, unless --experimental-corrupt-check-time is shorter.",
            aliases: ["compact-hash-check-time"]),
        ServerFlag(
            name: "experimental-initial-corrupt-check", kind: .truth, standard: "false",
            help: "Compare the hashes before serving clients.",
            effect: .none("use --experimental-corrupt-check-time, which compares them while serving clients")),
        ServerFlag(
            name: "experimental-max-learners", kind: .number(1...7, unit: "learners"), standard: "1",
            help: "Maximum number of learners in a cluster.", effect: .none("always 1"), aliases: ["max-learners"]),
    ]
}
