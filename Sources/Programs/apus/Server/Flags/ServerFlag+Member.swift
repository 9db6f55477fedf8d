extension ServerFlag {
    static let milliseconds: ClosedRange<Int64> = 1...50_000

    static let member: [ServerFlag] = [
        ServerFlag(name: "name", standard: "default", help: "Name of this node, as in --initial-cluster."),
        ServerFlag(
            name: "data-dir", standard: "${name}.etcd",
            help: "Directory for the log and the snapshots. Created if missing, readable only by its owner."),
        ServerFlag(
            name: "wal-dir",
            help: "Separate directory for the log.",
            effect: .none("the log is always in --data-dir")),
        ServerFlag(
            name: "listen-client-urls", kind: .urls, standard: "http://localhost:2379",
            help: """
                URLs to serve clients on, gRPC and HTTP on the same port. IP addresses, not names; port 0 is any free \
                port. https needs --cert-file and --key-file, or --auto-tls.
                """),
        ServerFlag(
            name: "listen-client-http-urls", kind: .urls,
            help: "More URLs to serve clients on. HTTP only in etcd; here they serve gRPC too."),
        ServerFlag(
            name: "listen-peer-urls", kind: .urls, standard: "http://localhost:2380",
            help: "URLs to listen on for the other nodes."),
        ServerFlag(
            name: "quota-backend-bytes", kind: .number(Int64.min...Int64.max, unit: "bytes"), standard: "0",
            help: """
                Size of the data above which writes are rejected with NOSPACE, until storage is freed and the alarm is \
                disarmed. 0 is 2 GiB; a negative number means no quota.
                """),
        ServerFlag(
            name: "max-txn-ops", kind: .number(1...1_000_000, unit: "operations"), standard: "128",
            help: "Maximum number of operations in a transaction."),
        ServerFlag(
            name: "max-request-bytes", kind: .number(1...(1 << 30), unit: "bytes"), standard: "1572864",
            help: "Maximum size of a request."),
        ServerFlag(
            name: "enable-grpc-gateway", kind: .truth, standard: "true",
            help: "Serve the API as JSON too, at /v3/… on the client URLs."),
        ServerFlag(
            name: "max-concurrent-streams", kind: .number(1...0xFFFF_FFFF, unit: "streams"), standard: "4294967295",
            help: "Maximum number of concurrent calls on a connection. The default is 4096 here."),
    ]
}
