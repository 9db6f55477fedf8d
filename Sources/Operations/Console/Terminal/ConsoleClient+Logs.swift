extension ConsoleClient {
    private static let pollInterval = Duration.milliseconds(500)
    private static let linesAtOnce = 1000

    /// Prints the last lines that match the fields of `/api/logs`.
    ///
    /// - Parameters:
    ///   - follows: then prints those that arrive, until cancelled; it waits for a console that is unavailable.
    ///   - remark: is called when nothing matches, and when the console becomes unavailable or available.
    package func logs(
        _ fields: [String: String?], follows: Bool, format: OutputFormat, print: ([String]) throws -> Void,
        remark: (String) -> Void
    ) async throws {
        var report: LogReport = try await get("logs", fields)
        if format == .csv { try print([TerminalText.csv(LineReport.columns)]) }
        if report.lines.isEmpty, !follows, format == .text, fields["limit"] != "0" {
            remark("no log line matches; services send only lines at or above their log level")
        }
        var (fields, isDown) = (fields, false)
        (fields["limit"], fields["since"]) = (String(Self.linesAtOnce), nil)
        while true {
            try print(report.lines.flatMap { try $0.lines(format, showsResource: showsResource) })
            guard follows else { return }
            if report.lines.count < Self.linesAtOnce { try await Task.sleep(for: Self.pollInterval) }
            fields["after"] = report.cursor
            do {
                report = try await get("logs", fields)
                if isDown { remark("the console is available again") }
                isDown = false
            } catch let error as ConsoleError where error.isTemporary {
                if !isDown { remark("the console at \(url) is unavailable; retrying") }
                (isDown, report.lines) = (true, [])
            }
        }
    }
}

extension LineReport {
    fileprivate static let columns = ["time", "level", "service", "instance", "trace_id", "message", "attributes"]

    func text(showsResource: Bool) -> [String] {
        let level = level.uppercased() + String(repeating: " ", count: max(0, 7 - level.count))
        let trace: String = traceID.map { " trace=\($0.visible)" } ?? ""
        let suffix: String = TerminalText.pairs(showsResource ? resource ?? [:] : [:]) + trace
        return TerminalText.record("\(time) \(level) \(service.visible): \(message)", attributes, suffix: suffix)
    }

    fileprivate func lines(_ format: OutputFormat, showsResource: Bool) throws -> [String] {
        switch format {
        case .text: return text(showsResource: showsResource)
        case .json: return [try TerminalText.json(self)]
        case .csv:
            let pairs: String =
                TerminalText.pairs(attributes) + TerminalText.pairs(showsResource ? resource ?? [:] : [:])
            return [
                TerminalText.csv([time, level, service, instance, traceID ?? "", message, String(pairs.dropFirst())])
            ]
        }
    }
}
