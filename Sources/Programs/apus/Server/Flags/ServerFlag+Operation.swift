extension ServerFlag {
    static let auth: [ServerFlag] = [
        ServerFlag(
            name: "auth-token", standard: "simple",
            help: """
                Type of the tokens that `authenticate` returns. `simple`: random, stored in the cluster. \
                `jwt,sign-method=RS256,pub-key=FILE,priv-key=FILE,ttl=5m`: signed, with the same key on all members.
                """),
        ServerFlag(
            name: "auth-token-ttl", kind: .number(1...(1 << 31), unit: "seconds"), standard: "300",
            help: "Time after its last use at which a simple token expires."),
        ServerFlag(
            name: "bcrypt-cost", kind: .number(4...31, unit: "rounds, as a power of two"), standard: "10",
            help: "Cost of hashing a password."),
    ]

    static let monitoring: [ServerFlag] = [
        ServerFlag(
            name: "listen-metrics-urls", kind: .urls,
            help:
                "More URLs, only for /metrics, /health, /livez, /readyz and /version. https uses the client port's certificate."
        ),
        ServerFlag(
            name: "metrics", kind: .choice(["basic", "extensive"]), standard: "basic",
            help: "`extensive` adds the latency of calls (`grpc_server_handling_seconds`)."),
        ServerFlag(
            name: "log-level", kind: .choice(["debug", "info", "warn", "error", "dpanic", "panic", "fatal"]),
            standard: "info",
            help: "Minimum level of log messages."),
        ServerFlag(
            name: "log-outputs", kind: .names, standard: "default",
            help: "Where to write the log, as JSON lines: `default` or `stderr`, `stdout`, or the path of a file.",
            aliases: ["log-output"]),
        ServerFlag(
            name: "debug", kind: .truth, standard: "false",
            help: "Same as --log-level debug, unless --log-level is given. From etcd 3.4 and earlier."),
    ]
}
