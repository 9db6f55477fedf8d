import ApusPatterns

/// One flag of `apus server`: etcd's name for it, its default, and what it does here.
struct ServerFlag: Sendable {
    enum Kind: Sendable, Equatable {
        case text
        /// `--flag` alone is true.
        case truth
        case number(ClosedRange<Int64>, unit: String)
        /// As Go writes durations: 1h30m, 100ms.
        case duration
        /// Separated by commas.
        case urls
        case names
        case choice([String])
        /// `--flag` alone or with any value, which is ignored.
        case anything
    }

    /// How a value other than the default is handled.
    enum Effect: Sendable, Equatable {
        case used
        /// Accepted for compatibility with etcd, with the reason in the log.
        case none(String)
        /// Unsafe to ignore: an error that says what to do instead.
        case unsupported(String)
    }

    let name: String
    var kind = Kind.text
    /// The default, as etcd's help shows it.
    var standard: String = ""
    let help: String
    var effect = Effect.used
    /// Its names in other releases of etcd.
    var aliases: [String] = []

    /// ETCD_LISTEN_CLIENT_URLS for listen-client-urls.
    static func variable(_ name: String) -> String {
        "ETCD_" + name.uppercased().replacing("-", with: "_")
    }

    static let sections: [(heading: String, flags: [ServerFlag])] = [
        ("Member", member),
        ("Cluster", clustering),
        ("TLS", security),
        ("Users and roles", auth),
        ("Metrics and logs", monitoring),
        ("Compatibility APIs, console and config bus (not in etcd)", dialects),
        ("Tuning", tuning),
    ]

    /// All flags, in the order of the help.
    static let all: [ServerFlag] = sections.flatMap { $0.flags } + ignored + former

    static let byName: [String: ServerFlag] = {
        var flags: [String: ServerFlag] = [:]
        for flag in all {
            for name in [flag.name] + flag.aliases { flags[name] = flag }
        }
        return flags
    }()

    static let configFile = "config-file"

    /// The flag most similar to `name`; nil if none is similar.
    static func nearest(to name: String) -> String? {
        let names = [configFile, "help", "version"] + byName.filter { $0.value.kind != .anything }.keys.sorted()
        return EditDistance.nearest(to: name, among: names) ?? names.first { $0.hasPrefix("\(name)-") }
    }
}
