extension ConsoleClient {
    private static let pause = Duration.milliseconds(500)
    private static let linesAtOnce = 1000

    /// Prints the last lines that match the fields of `/api/logs`.
    ///
    /// - Parameters:
    ///   - follows: then prints those that arrive, until cancelled; a console that is away is waited for.
    ///   - remark: hears that the console has gone, and that it is back.
    package func logs(
        _ fields: [String: String?], follows: Bool, format: OutputFormat, print: ([String]) throws -> Void,
        remark: (String) -> Void
    ) async throws {
        var report: LogReport = try await get("logs", fields)
        if format == .csv { try print([TerminalText.csv(LineReport.columns)]) }
        var (fields, isAway) = (fields, false)
        (fields["limit"], fields["since"]) = (String(Self.linesAtOnce), nil)
        while true {
            try print(report.lines.map { try $0.line(format) })
            guard follows else { return }
            if report.lines.count < Self.linesAtOnce { try await Task.sleep(for: Self.pause) }
            fields["after"] = report.cursor
            do {
                report = try await get("logs", fields)
                if isAway { remark("the console is back") }
                isAway = false
            } catch let error as ConsoleError where error.isTemporary {
                if !isAway { remark("the console at \(url) is away; waiting for it") }
                (isAway, report.lines) = (true, [])
            }
        }
    }
}

extension LineReport {
    fileprivate static let columns = ["time", "level", "service", "instance", "trace_id", "message", "attributes"]

    var text: String {
        let level = level.uppercased() + String(repeating: " ", count: max(0, 7 - level.count))
        return "\(time) \(level) \(service): \(message)".visible + TerminalText.pairs(attributes)
            + (traceID.map { " trace=\($0.visible)" } ?? "")
    }

    fileprivate func line(_ format: OutputFormat) throws -> String {
        switch format {
        case .text: text
        case .json: try TerminalText.json(self)
        case .csv:
            TerminalText.csv([
                time, level, service, instance, traceID ?? "", message,
                String(TerminalText.pairs(attributes).dropFirst()),
            ])
        }
    }
}
