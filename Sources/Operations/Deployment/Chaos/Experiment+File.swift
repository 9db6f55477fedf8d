import ApusDocuments
import ApusText
import Foundation

extension Experiment {
    private static let maxChecks = 32
    private static let times = Duration.milliseconds(10)...ChaosFault.maxDuration

    /// - Parameter environment: the environment that commands inherit.
    /// - Throws: `.invalid`, with file, line and field.
    package init(file path: String, environment: [String: String] = ProcessInfo.processInfo.environment)
        throws(DeploymentError)
    {
        do {
            self = try PolicyNode.document(at: path).fields { try Self.read($0, environment: environment) }
        } catch {
            throw DeploymentError(.invalid, "\(error)")
        }
    }

    private static func read(_ file: PolicyFields, environment: [String: String]) throws -> Experiment {
        let name = try file["name"]?.string() ?? URL(filePath: file.node.file).deletingPathExtension().lastPathComponent
        var experiment = Experiment(
            name, steadyState: [], fault: try fault(file.require("fault")),
            radius: try file.require("radius").fields(radius),
            duration: .zero)
        try file.require("steady").fields { steady in
            let probes = try steady.require("probes")
            experiment.steadyState = try probes.list().map { try check($0, environment: environment) }
            guard (1...maxChecks).contains(experiment.steadyState.count) else {
                throw probes.error("expected 1 to \(maxChecks) probes")
            }
            experiment.interval = try steady["every"]?.duration(in: times) ?? experiment.interval
            experiment.tolerance = try steady["tolerate"]?.int(in: 0...1000) ?? experiment.tolerance
        }
        try file.require("end").fields { end in
            experiment.duration = try end.require("after").duration(in: times)
            experiment.recovery = try end["recovery"]?.duration(in: times) ?? experiment.recovery
        }
        experiment.seed = try file["seed"]?.value("a whole number from 0") { UInt64($0) } ?? experiment.seed
        return experiment
    }

    /// Parses a fault such as `kill` or `delay: 200ms`.
    private static func fault(_ node: PolicyNode) throws -> ChaosFault {
        let directions: KeyValuePairs<String, ChaosFault.Direction> = [
            "both": .both, "inbound": .inbound, "outbound": .outbound,
        ]
        let plain: [String: ChaosFault] = ["kill": .kill, "pause": .pause, "cut": .cut(.both), "disk-full": .diskFull]
        let expected =
            "kill, pause, cut or disk-full; or one of cut, delay, loss, disk-slow, clock, memory and cpu with an amount, "
            + "like {delay: 200ms}"
        if node.isScalar { return try node.value(expected) { plain[$0] } }
        let entries = try node.entries()
        guard entries.count == 1, let (kind, amount) = entries.first else {
            throw node.error("expected one fault: \(expected)")
        }
        let fault: ChaosFault =
            switch kind {
            case "cut": .cut(try amount.choice(directions))
            case "delay": .delay(try amount.duration())
            case "loss": .loss(try amount.percentage())
            case "disk-slow": .diskSlow(try amount.duration())
            case "clock":
                .clock(
                    try amount.value("an offset like +2h or -90s") { text in
                        GoDuration.parse(String(text.trimmingPrefix("-"))).map { text.hasPrefix("-") ? .zero - $0 : $0 }
                    })
            case "memory": .memory(bytes: try amount.byteCount())
            case "cpu": .cpu(threads: try amount.value("a number of threads") { Int($0) })
            default: throw amount.error("expected \(expected)")
            }
        if let reason = fault.validationError { throw amount.error(reason) }
        return fault
    }

    private static func radius(_ fields: PolicyFields) throws -> Radius {
        try fields.allowOne(of: "instances", "service")
        if let node = fields["instances"] {
            guard try !node.strings().isEmpty else { throw node.error("the list is empty") }
            return .instances(try node.strings())
        }
        let service = try fields.require("service").string()
        try fields.allowOne(of: "count", "share")
        if let share = fields["share"] { return .share(try share.percentage(), of: service) }
        return .count(try fields["count"]?.int(in: 1...ServicePlan.maxReplicas) ?? 1, of: service)
    }

    private static func check(_ node: PolicyNode, environment: [String: String]) throws -> Check {
        @Sendable func read(addressOf: @escaping (String) throws -> String) throws -> (String, Duration?, Probe) {
            let placeholders = Placeholders(examples: "${web-1.address}", environment: environment) { name in
                name.hasSuffix(".address") ? try addressOf(String(name.dropLast(".address".count))) : nil
            }
            return try node.fields { fields in
                let (subject, probe) = try probe(fields, placeholders)
                return (
                    try (fields["name"] ?? subject).strings().joined(separator: " "),
                    try fields["timeout"]?.duration(in: times), probe
                )
            }
        }
        let (name, timeout, _) = try read { _ in "127.0.0.1:1" }
        var check = Check(name) { services in
            let instances = services.flatMap(\.instances)
            return try read { name in
                guard let instance = instances.first(where: { $0.name == name }) else {
                    throw DeploymentError.unknown("instance", name, among: instances.map(\.name))
                }
                guard let address = instance.address else {
                    throw DeploymentError(.unavailable, "\(name) has no address")
                }
                return address
            }.2
        }
        check.timeout = timeout ?? check.timeout
        return check
    }

    /// - Returns: the probe, and the node that provides its default name.
    private static func probe(_ fields: PolicyFields, _ placeholders: Placeholders) throws -> (PolicyNode, Probe) {
        try fields.allowOne(of: "http", "command", "promql")
        if let node = fields["command"] {
            return (node, .command(try placeholders.command(node, directory: node.folder)))
        }
        if let node = fields["http"] {
            let (status, text) = (try fields["status"]?.int(in: 100...599), try fields["contains"]?.string())
            return (node, .http(try placeholders.url(node), status: status, contains: text))
        }
        guard let node = fields["promql"] else { throw fields.node.error("expected 'http', 'command' or 'promql'") }
        func bound(_ name: String) throws -> Double? {
            try fields[name]?.value("a number") { Double($0).flatMap { $0.isFinite ? $0 : nil } }
        }
        let probe = Probe.promQL(
            try node.string(), url: try placeholders.url(fields.require("url")), above: try bound("above"),
            below: try bound("below"),
            allowsEmpty: try fields["empty"]?.choice(["holds": true, "fails": false]) ?? false)
        return (node, probe)
    }
}

extension PolicyNode {
    /// Parses a percentage as a share. The `%` is required, because 0.5 could mean 0.5 % or 50 %.
    fileprivate func percentage() throws -> Double {
        guard try string().hasSuffix("%"), try share() > 0 else {
            throw error("expected a percentage above 0, like 30%")
        }
        return try share()
    }
}
