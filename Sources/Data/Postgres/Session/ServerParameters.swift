import ApusPrimitives

/// The server parameters that the engine sets, as SQL expressions.
struct ServerParameters {
    /// The parameters that the engine does not always set, and that another client of a pooler may have changed.
    private static let inherited: [String] = [
        "statement_timeout", "lock_timeout", "idle_in_transaction_session_timeout", "search_path",
        "synchronous_commit",
    ]

    /// The timeouts for a server that has none, so that a client that hangs or has left does not keep its locks.
    ///
    /// A server may reject them, as one on Windows does with `client_connection_check_interval`.
    var limits: [String]
    /// The commands that set the schema and the application's name, which are cheaper than calls of `set_config`.
    let names: [String]
    /// The other settings, for comparison.
    let profile: String
    private let resets: [String]
    private let parameters: [String]

    /// - Parameter isLocal: whether they last for one transaction, and not for the session.
    init(_ settings: PostgresDatabase.Settings, extensionSchemas: String, isLocal: Bool) {
        func set(_ name: String, to value: String) -> String {
            "set_config(\(Self.literal(name)), \(Self.literal(value)), \(isLocal))"
        }
        func replace(_ name: String, from old: String, to value: String) -> String {
            "CASE current_setting('\(name)', true) WHEN '\(old)' THEN \(set(name, to: value)) END"
        }
        let milliseconds: KeyValuePairs<String, Int32> = [
            "lock_timeout": max(1, Int32(clamping: settings.busyTimeout.milliseconds)),
            "idle_in_transaction_session_timeout": 60_000, "client_connection_check_interval": 1_000,
        ]
        limits = milliseconds.map { replace($0, from: "0", to: String($1)) }
        resets = isLocal ? Self.inherited.map { "set_config('\($0)', NULL, true)" } : []
        var values: [String: String] = settings.parameters.merging([
            "bytea_output": "hex", "extra_float_digits": "3", "DateStyle": "ISO", "TimeZone": "UTC",
            "standard_conforming_strings": "on",
        ]) { $1 }
        let path: String? = settings.schema.map { "\"\($0)\"\(extensionSchemas)" }
        if let path { values["search_path"] = path }
        // With these defaults, reads need no extra statement. For writes, `beginWriting` uses the operator's setting.
        values["default_transaction_read_only"] = isLocal ? nil : "on"
        values["default_transaction_isolation"] = isLocal ? nil : "repeatable read"
        parameters = values.sorted(by: <).map(set) + [replace("synchronous_commit", from: "off", to: "on")]
        let name: String = values.removeValue(forKey: "application_name").map(Self.literal) ?? "DEFAULT"
        names = ["SET application_name = \(name)"] + (path.map { ["SET search_path = \($0)"] } ?? [])
        if settings.schema != nil { values["search_path"] = "" }
        profile = (limits + values.sorted(by: <).map(set)).joined()
    }

    func statement(limits: [String]) -> String { Self.statement(evaluating: resets + limits + parameters) }

    /// Returns a statement that evaluates expressions of type `text` in order, and sends back neither rows nor columns.
    static func statement(evaluating expressions: [String]) -> String {
        "SELECT WHERE cardinality(ARRAY[\(expressions.joined(separator: ", "))]) = 0"
    }

    /// Returns a string constant that does not depend on `standard_conforming_strings`.
    static func literal(_ text: String) -> String {
        "E'" + text.unicodeScalars.map { $0 == "'" || $0 == "\\" ? "\($0)\($0)" : String($0) }.joined() + "'"
    }
}
