struct GivenValues: Sendable, Equatable {
    struct Value: Sendable, Equatable {
        var text: String
        /// Where the value was set: `--name`, `ETCD_NAME`, `name in /etc/etcd.yaml`.
        var source: String
    }

    /// Whether they come from a --config-file, which replaces flags and environment.
    var isOfFile = false
    private(set) var values: [String: Value] = [:]

    subscript(name: String) -> Value? { values[name] }

    mutating func set(_ flag: ServerFlag, _ text: String, from source: String) {
        values[flag.name] = Value(text: flag.plain(text), source: source)
    }

    /// The flags that were given, in the order of the help.
    var flags: [ServerFlag] { ServerFlag.all.filter { values[$0.name] != nil } }
}
