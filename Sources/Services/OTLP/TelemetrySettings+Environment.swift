import ApusObservability
import Foundation

extension TelemetrySettings {
    /// Reads OpenTelemetry's `OTEL_…` variables; docs/reference/variables.md lists them. Without an endpoint there is no destination.
    public init(environment: [String: String]) {
        self.init()
        var variables = Variables(all: environment)
        guard variables.text("OTEL_SDK_DISABLED")?.lowercased() != "true" else { return }
        for signal in OTLPSignal.allCases { destinations[signal] = variables.destination(of: signal) }
        let share = variables.read("OTEL_TRACES_SAMPLER_ARG", "a share from 0 to 1") {
            Double($0).flatMap { (0...1).contains($0) ? $0 : nil }
        }
        let named = variables.read("OTEL_TRACES_SAMPLER", "always_on, always_off or traceidratio") {
            ["always_on": 1, "always_off": 0, "traceidratio": share ?? 1][
                $0.lowercased().replacing("parentbased_", with: "")]
        }
        sampling.share = named ?? share ?? sampling.share
        sampling.slowAfter = variables.duration("APUS_TRACES_SLOW_MS") ?? sampling.slowAfter
        batchInterval = variables.duration("OTEL_BSP_SCHEDULE_DELAY") ?? batchInterval
        metricInterval = variables.duration("OTEL_METRIC_EXPORT_INTERVAL") ?? metricInterval
        var facts = variables.pairs("OTEL_RESOURCE_ATTRIBUTES") ?? [:]
        (service, instance) = (
            facts.removeValue(forKey: "service.name"), facts.removeValue(forKey: "service.instance.id")
        )
        service = variables.text("OTEL_SERVICE_NAME") ?? service
        resource = facts.sorted { $0.key < $1.key }.map { TelemetryAttribute($0.key, $0.value) }
        warnings = variables.warnings
    }
}

private struct Variables {
    let all: [String: String]
    var warnings: [String] = []

    /// An empty variable counts as not set.
    func text(_ name: String) -> String? {
        all[name].map { $0.trimmingCharacters(in: .whitespacesAndNewlines) }.flatMap { $0.isEmpty ? nil : $0 }
    }

    /// The warning for an invalid value does not repeat it, because it may hold a password.
    mutating func read<Value>(_ name: String, _ expected: String, _ parse: (String) -> Value?) -> Value? {
        guard let text = text(name) else { return nil }
        if let value = parse(text) { return value }
        let warning = "\(name) is ignored: expected \(expected)"
        if !warnings.contains(warning) { warnings.append(warning) }
        return nil
    }

    mutating func duration(_ name: String) -> Duration? {
        read(name, "milliseconds, above 0") { UInt32($0).flatMap { $0 > 0 ? .milliseconds($0) : nil } }
    }

    mutating func pairs(_ name: String) -> [String: String]? {
        read(name, "key=value,key=value") { text in
            var pairs: [String: String] = [:]
            for pair in text.split(separator: ",") {
                let parts = pair.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
                    .map { $0.trimmingCharacters(in: .whitespaces) }
                guard parts.count == 2, !parts[0].isEmpty, let value = parts[1].removingPercentEncoding else {
                    return nil
                }
                guard !value.utf8.contains(where: { $0 < 0x20 }) else { return nil }
                pairs[parts[0]] = value
            }
            return pairs
        }
    }

    mutating func destination(of signal: OTLPSignal) -> TelemetrySettings.Destination? {
        let word = signal.rawValue.uppercased()
        let (all, own) = (all, "OTEL_EXPORTER_OTLP_\(word)_")
        /// The signal's own variable takes precedence over the common one.
        func name(_ option: String) -> String {
            all[own + option]?.isEmpty == false ? own + option : "OTEL_EXPORTER_OTLP_" + option
        }
        guard text(name("ENDPOINT")) != nil,
            read("OTEL_\(word)_EXPORTER", "otlp or none", { ["otlp": true, "none": false][$0.lowercased()] }) != false
        else { return nil }
        let usesGRPC =
            read(name("PROTOCOL"), "grpc or http/protobuf") { ["grpc": true, "http/protobuf": false][$0.lowercased()] }
            ?? false
        let scheme = text(name("INSECURE"))?.lowercased() == "true" ? "http://" : "https://"
        let endpoint = read(name("ENDPOINT"), "a URL such as http://127.0.0.1:4318") { text in
            let url = usesGRPC && !text.contains("://") ? scheme + text : text
            return OTLPAddress(url) == nil ? nil : url
        }
        guard let endpoint else { return nil }
        let isWhole = name("ENDPOINT").hasPrefix(own)
        var destination = TelemetrySettings.Destination(
            url: isWhole ? endpoint : TelemetrySettings.url(endpoint, signal, usesGRPC), usesGRPC: usesGRPC)
        for (key, value) in pairs(name("HEADERS")) ?? [:] { destination.headers[key.lowercased()] = value }
        destination.compresses =
            read(name("COMPRESSION"), "gzip or none") { ["gzip": true, "none": false][$0.lowercased()] } ?? false
        destination.timeout = duration(name("TIMEOUT")) ?? destination.timeout
        destination.authorityFile = text(name("CERTIFICATE"))
        (destination.certificateFile, destination.keyFile) = (
            text(name("CLIENT_CERTIFICATE")), text(name("CLIENT_KEY"))
        )
        return destination
    }
}
