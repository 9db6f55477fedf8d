import ApusDocuments
import ApusPatterns
import ApusPromQL

extension AlertRouting {
    /// Reads an Alertmanager file and its template files. Problems that do not prevent its use are in `warnings`.
    ///
    /// - Throws: `AlertingError` with file and line, also if a route leads only to unsupported kinds of receivers.
    package init(file: String) throws(AlertingError) {
        self = try AlertingError.reading { try Self(PolicyNode.document(at: file)) }
    }

    init(_ node: PolicyNode) throws {
        let ignored: [String] = ["tracing", "event_recorder"]
        let sections: [String] = ["global", "templates", "route", "receivers", "inhibit_rules"]
        let fields = try PolicyFields(node, allowing: sections + CalendarInterval.sections + ignored)
        let file: RoutingFile = try RoutingFile(fields)
        for node in ignored.compactMap({ fields[$0] }) { file.warn(node, "is not supported, and is ignored") }
        let kinds: [String] = (Integration.supportedKinds + Integration.unsupportedKinds).map { "\($0)_configs" }
        var receivers: [String: [Integration]] = [:]
        for node in try fields.list("receivers") {
            let receiver = try PolicyFields(node, allowing: ["name", "labels"] + kinds)
            let name = try receiver.require("name")
            let integrations: [Integration] = try Integration.all(of: receiver, in: file)
            guard receivers.updateValue(integrations, forKey: try name.string()) == nil else {
                throw name.error("another receiver has this name")
            }
        }
        let root: Route = try Route(
            fields.require("route"), parent: nil, receivers: receivers, intervals: CalendarInterval.all(in: fields),
            in: file)
        let inhibitions: [Inhibition] = try fields.list("inhibit_rules").map { try Inhibition($0, in: file) }
        self.init(root: root, receivers: receivers, inhibitions: inhibitions, warnings: file.warnings)
    }
}

extension AlertRouting.Route {
    fileprivate init(
        _ node: PolicyNode, parent: Self?, receivers: [String: [Integration]], intervals: [String: [CalendarInterval]],
        in file: RoutingFile
    ) throws {
        let conditions: [String] = AlertMatchers.fields(prefix: "") + ["mute_time_intervals", "active_time_intervals"]
        let settings: [String] = ["receiver", "group_by", "group_wait", "group_interval", "repeat_interval"]
        let fields = try PolicyFields(node, allowing: conditions + settings + ["continue", "routes"])
        self = parent ?? Self()
        matchers = try AlertMatchers(fields, prefix: "", in: file)
        continues = try fields["continue"]?.bool() ?? false
        let mute: [PolicyNode] = try fields.list("mute_time_intervals")
        let active: [PolicyNode] = try fields.list("active_time_intervals")
        muteIntervals = try mute.flatMap { try $0.entry(in: intervals, kind: "time interval") }
        activeIntervals =
            active.isEmpty ? nil : try active.flatMap { try $0.entry(in: intervals, kind: "time interval") }
        if let parent {
            key = "\(parent.key)/\(matchers)"
        } else if !matchers.all.isEmpty || continues || !mute.isEmpty || !active.isEmpty {
            throw node.error("the root route cannot have matchers, time intervals or continue; move them to 'routes'")
        }
        if let name = try parent == nil ? fields.require("receiver") : fields.nonEmpty("receiver") {
            receiver = try name.string()
            let integrations: [Integration] = try name.entry(in: receivers, kind: "receiver")
            if let first = integrations.first, !integrations.contains(where: \.isSupported) {
                throw name.error(
                    "nobody would be notified, because \(first.name) is not supported; "
                        + "add one of these kinds: \(Integration.supportedKinds.joined(separator: ", "))")
            }
        }
        if let names = fields["group_by"] { groupBy = try names.strings() == ["..."] ? nil : names.labelNames() }
        groupWait = try fields["group_wait"]?.milliseconds() ?? groupWait
        groupInterval = try fields["group_interval"]?.milliseconds(minimum: 1) ?? groupInterval
        repeatInterval = try fields["repeat_interval"]?.milliseconds(minimum: 1) ?? repeatInterval
        let inherited = self
        children = try fields.list("routes").map {
            try Self($0, parent: inherited, receivers: receivers, intervals: intervals, in: file)
        }
    }
}

extension PolicyNode {
    fileprivate func entry<Value>(in table: [String: Value], kind: String) throws -> Value {
        let name: String = try string()
        guard let value = table[name] else {
            throw error("there is no \(kind) \(name.quoted)" + EditDistance.hint(for: name, among: table.keys.sorted()))
        }
        return value
    }
}

extension AlertRouting.Inhibition {
    fileprivate init(_ node: PolicyNode, in file: RoutingFile) throws {
        let fields = try PolicyFields(
            node, allowing: ["source_", "target_"].flatMap(AlertMatchers.fields) + ["equal", "name"])
        self.init(
            source: try AlertMatchers(fields, prefix: "source_", in: file),
            target: try AlertMatchers(fields, prefix: "target_", in: file),
            equal: try fields["equal"]?.labelNames() ?? [])
    }
}

extension AlertMatchers {
    fileprivate static func fields(prefix: String) -> [String] {
        ["matchers", "match", "match_re"].map { prefix + $0 }
    }

    fileprivate init(_ fields: PolicyFields, prefix: String, in file: RoutingFile) throws {
        var all: [LabelMatcher] = []
        for (field, kind) in [("match", LabelMatcher.Kind.equal), ("match_re", .regex)] {
            for (name, node) in try fields[prefix + field]?.labelEntries() ?? [] {
                all.append(try node.parsed { try LabelMatcher(name, kind, $0) })
            }
        }
        for node in try fields.list(prefix + "matchers") {
            all += try node.parsed { try AlertMatchers(parsing: $0, isStrict: false) }.all
            if (try? AlertMatchers(parsing: node.string())) == nil {
                file.warn(node, "these quotes, or the second =, are part of the value; write name=\"value\"")
            }
        }
        self.init(all.sorted { ($0.name, $0.value) < ($1.name, $1.value) })
    }
}
