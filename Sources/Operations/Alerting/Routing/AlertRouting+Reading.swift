import ApusDocuments
import ApusPatterns
import ApusPromQL

extension AlertRouting {
    /// Reads an Alertmanager file. What it cannot do, such as another kind of receiver, is refused.
    ///
    /// - Throws: `AlertingError` with file and line.
    public init(file: String) throws(AlertingError) {
        self = try AlertingError.reading { try Self(PolicyNode.document(at: file)) }
    }

    init(_ node: PolicyNode) throws {
        let fields = try PolicyFields(node, allowing: ["global", "route", "receivers", "inhibit_rules"])
        // `resolve_timeout` is for alerts without an end, which rules do not make.
        let global = try fields["global"].map {
            try PolicyFields($0, allowing: MailReceiver.globalFields + ["resolve_timeout"])
        }
        var receivers: [String: [Integration]] = [:]
        for node in try fields.list("receivers") {
            let receiver = try PolicyFields(node, allowing: ["name"] + Integration.fields)
            let name = try receiver.require("name")
            guard
                receivers.updateValue(try Integration.all(of: receiver, global: global), forKey: try name.string())
                    == nil
            else {
                throw name.error("another receiver has this name")
            }
        }
        self.init(
            root: try Route(fields.require("route"), parent: nil, receivers: receivers.keys.sorted()),
            receivers: receivers,
            inhibitions: try fields.list("inhibit_rules").map(Inhibition.init))
    }
}

extension AlertRouting.Route {
    fileprivate init(_ node: PolicyNode, parent: Self?, receivers: [String]) throws {
        let own = parent == nil ? [] : AlertMatchers.fields(prefix: "") + ["continue"]
        let fields = try PolicyFields(
            node, allowing: own + ["receiver", "group_by", "group_wait", "group_interval", "repeat_interval", "routes"])
        self = parent ?? Self()
        if let parent {
            matchers = try AlertMatchers(fields, prefix: "")
            (key, continues) = ("\(parent.key)/\(matchers)", try fields["continue"]?.bool() ?? false)
        }
        if let name = try parent == nil ? fields.require("receiver") : fields["receiver"] {
            receiver = try name.string()
            guard receivers.contains(receiver) else {
                throw name.error(
                    "there is no receiver \(receiver.quoted)" + EditDistance.hint(for: receiver, among: receivers))
            }
        }
        if let names = fields["group_by"] { groupBy = try names.strings() == ["..."] ? nil : names.labelNames() }
        groupWait = try fields["group_wait"]?.milliseconds() ?? groupWait
        groupInterval = try fields["group_interval"]?.milliseconds(minimum: 1) ?? groupInterval
        repeatInterval = try fields["repeat_interval"]?.milliseconds(minimum: 1) ?? repeatInterval
        let inherited = self
        children = try fields.list("routes").map { try Self($0, parent: inherited, receivers: receivers) }
    }
}

extension AlertRouting.Inhibition {
    fileprivate init(_ node: PolicyNode) throws {
        let fields = try PolicyFields(node, allowing: ["source_", "target_"].flatMap(AlertMatchers.fields) + ["equal"])
        self.init(
            source: try AlertMatchers(fields, prefix: "source_"), target: try AlertMatchers(fields, prefix: "target_"),
            equal: try fields["equal"]?.labelNames() ?? [])
    }
}

extension AlertMatchers {
    fileprivate static func fields(prefix: String) -> [String] {
        ["matchers", "match", "match_re"].map { prefix + $0 }
    }

    fileprivate init(_ fields: PolicyFields, prefix: String) throws {
        var all: [LabelMatcher] = []
        for (field, kind) in [("match", LabelMatcher.Kind.equal), ("match_re", .regex)] {
            for (name, node) in try fields[prefix + field]?.labelEntries() ?? [] {
                all.append(try node.parsed { try LabelMatcher(name, kind, $0) })
            }
        }
        for node in try fields.list(prefix + "matchers") {
            all += try node.parsed { try AlertMatchers(parsing: $0) }.all
        }
        self.init(all.sorted { ($0.name, $0.value) < ($1.name, $1.value) })
    }
}
