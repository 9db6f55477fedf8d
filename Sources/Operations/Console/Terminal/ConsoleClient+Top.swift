import ApusTelemetryStore

extension ConsoleClient {
    /// The lines of `apus top`: routes that fail first, then the busiest.
    package func top(window: String, service: String?, format: OutputFormat) async throws -> [String] {
        var report: TopReport = try await get("top", ["window": window])
        if let service {
            report.routes.removeAll { $0.service != service }
            report.graph.edges.removeAll { $0.from != service && $0.to != service }
        }
        report.routes.sort { $0.calls.weight > $1.calls.weight }
        report.graph.edges.sort { $0.calls.weight > $1.calls.weight }
        switch format {
        case .json: return [try TerminalText.json(report)]
        case .text: return Self.lines(report, window: window)
        case .csv:
            let rows = report.routes.map { route in
                let calls = route.calls
                let figures = [calls.callsPerSecond, calls.errorShare, calls.p50Seconds, calls.p99Seconds]
                return [route.service, route.route] + figures.map { $0.map { String($0) } ?? "" }
            }
            let head = ["service", "route", "calls_per_second", "error_share", "p50_seconds", "p99_seconds"]
            return ([head] + rows).map(TerminalText.csv)
        }
    }

    private static func lines(_ report: TopReport, window: String) -> [String] {
        let down = report.processes.filter { !$0.isUp }
        var lines = [
            "Processes: \(report.processes.count - down.count) up, \(down.count) down. Calls of the last \(window):"
        ]
        lines += down.map { "DOWN  \($0.job) \($0.instance)".visible }
        lines += report.store.dropped.map { "Dropped by the console: \($0.count) \($0.signal) (\($0.reason))".visible }
        let head = ["RATE", "ERRORS", "P50", "P99"]
        let routes = report.routes.filter { $0.calls.calls > 0 }.map { [$0.service, $0.route] + $0.calls.figures }
        let edges = report.graph.edges.filter { $0.calls.calls > 0 }.map { [$0.from, $0.to] + $0.calls.figures }
        if routes.isEmpty && edges.isEmpty { return lines + ["", "None."] }
        for (names, rows) in [(["SERVICE", "ROUTE"], routes), (["CALLER", "PEER"], edges)] where !rows.isEmpty {
            lines += [""] + TerminalText.table([names + head] + rows, textColumns: 2)
        }
        return lines
    }
}

extension CallSummary {
    fileprivate var weight: (Double, Double) { (errors, calls) }

    fileprivate var figures: [String] {
        [
            Figures.rate(callsPerSecond), errors == 0 ? "0" : Figures.percent(errorShare),
            Figures.duration(seconds: p50Seconds), Figures.duration(seconds: p99Seconds),
        ]
    }
}
