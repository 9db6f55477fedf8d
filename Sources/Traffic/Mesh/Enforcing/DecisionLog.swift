import ApusAuthorization
import ApusPrimitives
import ApusResilience
import CoreMetrics
import Logging

/// Counts every authorization decision, and logs them with a rate limit.
final class DecisionLog: Sendable {
    enum Event: String, CaseIterable {
        case denied, audited
        case wouldDeny = "would_deny"
        case wouldAllow = "would_allow"
        case providerError = "provider_error"
    }

    private struct Window {
        var start: MonotonicTime
        var lines: [[String]: Int] = [:]
        var totals: [Event: Int] = [:]
        var omitted = 0
    }

    static let window = Duration.seconds(60)
    static let maxLines = 200
    /// The limit for each rule and caller in one window, so that one caller's flood does not hide the others.
    static let maxLinesOfCaller = 20
    static let maxShownScalars = 200

    private let workload: String
    private let allowed: Counter
    private let counters: [Event: Counter]
    private let current: Locked<Window>
    private let time: TimeSource
    private let logger: Logger

    init(_ workload: MeshWorkload, metrics: any MetricsFactory, time: TimeSource, logger: Logger) {
        func counter(_ outcome: String) -> Counter {
            let dimensions = [("workload", workload.name), ("outcome", outcome)]
            return Counter(label: "apus_mesh_decisions_total", dimensions: dimensions, factory: metrics)
        }
        (self.workload, self.time, self.logger) = ("\(workload.namespace)/\(workload.name)", time, logger)
        allowed = counter("allowed")
        counters = Dictionary(uniqueKeysWithValues: Event.allCases.map { ($0, counter($0.rawValue)) })
        current = Locked(Window(start: time.now()))
    }

    func countAllowed() { allowed.increment() }

    func reject(_ request: MeshRequest, _ denial: MeshVerdict.Denial) -> MeshVerdict {
        note(.denied, request, rule: denial.rule, denial: denial)
        return .deny(denial)
    }

    func note(_ event: Event, _ request: MeshRequest, rule: String, denial: MeshVerdict.Denial? = nil) {
        counters[event]?.increment()
        guard let omitted = admit(event, key: [rule, request.principal ?? request.sourceAddress]) else { return }
        var metadata: Logger.Metadata = [
            "workload": "\(workload)", "rule": "\(rule)", "caller": "\(Self.shown(request.principal ?? "clear text"))",
            "source": "\(request.sourceAddress)", "port": "\(request.port)",
        ]
        if let http = request.http {
            // Omit the query, which may hold a token.
            metadata["request"] = "\(Self.shown("\(http.method) \(http.path.prefix { $0 != "?" })"))"
        }
        if omitted > 0 { metadata["lines_omitted"] = "\(omitted)" }
        if let denial {
            metadata["status"] = "\(denial.status)"
            if denial.status != 403 { metadata["reason"] = "\(denial.message)" }
        }
        switch event {
        case .denied: logger.warning("request denied: \(rule)", metadata: metadata)
        case .providerError: logger.warning("external authorization failed: \(rule)", metadata: metadata)
        case .audited: logger.info("request audited: \(rule)", metadata: metadata)
        case .wouldDeny: logger.info("dry run: the request would be denied: \(rule)", metadata: metadata)
        case .wouldAllow: logger.info("dry run: the request would be allowed: \(rule)", metadata: metadata)
        }
    }

    /// Returns the number of lines omitted since the last one, or nil if this one must be omitted too.
    private func admit(_ event: Event, key: [String]) -> Int? {
        let now = time.now()
        return current.withLock { window in
            if now - window.start >= Self.window { window = Window(start: now, omitted: window.omitted) }
            guard window.totals[event, default: 0] < Self.maxLines,
                window.lines[key, default: 0] < Self.maxLinesOfCaller
            else {
                window.omitted += 1
                return nil
            }
            window.totals[event, default: 0] += 1
            window.lines[key, default: 0] += 1
            defer { window.omitted = 0 }
            return window.omitted
        }
    }

    private static func shown(_ text: String) -> String {
        text.unicodeScalars.prefix(maxShownScalars).map { $0.escaped(asASCII: true) }.joined()
    }
}
