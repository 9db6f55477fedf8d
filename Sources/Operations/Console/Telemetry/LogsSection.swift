import ApusJSON
import ApusObservability
import ApusTelemetryStore
import Foundation
import Logging

/// Log lines, newest first.
struct LogsSection: ConsoleSection {
    static let path = "/logs"
    private static let maximumLines = 200

    let tab = ConsoleTab(title: "Logs", path: path)
    let telemetry: TelemetryStore

    func addRoutes(to routes: PageRoutes) {
        routes.get(tab.path) { visit in
            let period = try Period(visit, standard: "1h", in: telemetry)
            let names = Logger.Level.allCases.map(\.rawValue)
            guard let level = Logger.Level(rawValue: visit.optional("level") ?? names[0]) else {
                throw Problem.badRequest("level must be one of \(names.joined(separator: ", ")).")
            }
            let query = LogQuery(
                service: visit.optional("service"), level: level, text: visit.trimmed("q"), time: period.nanoseconds,
                limit: Self.maximumLines)
            let levels = [("", "all")] + names.dropFirst().map { ($0, "\($0) and above") }
            return ConsolePage(
                title: tab.title, subtitle: "In \(period.text), newest first. Times are UTC.",
                controls: """
                    <form class='card row' role='search'>\(telemetry.serviceSelect(visit))
                    \(HTML.select("Level", name: "level", levels, chosen: visit["level"]))
                    \(HTML.input("Words, or key=value", name: "q", value: visit["q"]))\(period.fields)
                    <button class='primary'>Search</button></form>
                    """, refresh: period.until == nil ? .seconds(5) : nil,
                content: content(try await telemetry.logs(query).lines, visit, period))
        }
    }

    private func content(_ lines: [LogRecord], _ visit: Visit, _ period: Period) -> HTML {
        guard let oldest = lines.first else {
            return "<section class='card'>\(HTML.empty("No line matches."))</section>"
        }
        // To the end of that millisecond, so that no line is skipped, but always further back than this page.
        let until = min(oldest.unixNanoseconds / 1_000_000 + 1, period.milliseconds.upperBound - 1)
        let older = tab.path.with([
            "service": visit["service"], "level": visit["level"], "q": visit["q"], "last": period.name,
            "until": String(until),
        ])
        return """
            <section class='card'>\(lines.reversed().map { $0.html(linksToTrace: true) })</section>
            \(if: lines.count >= Self.maximumLines, .button("Older lines", to: older))
            """
    }
}

extension LogRecord {
    private static let maximumShownLength = 4_000

    func html(linksToTrace: Bool) -> HTML {
        let time = Date(unixNanoseconds: unixNanoseconds)
        let tone: HTML.Tone = level >= .error ? .bad : level == .warning ? .warning : .plain
        let trace = linksToTrace ? traceID.map { HTML.link("Trace", to: TracesSection.link(to: $0)) } : nil
        let facts = attributes.text
        return """
            <div class='log \(tone.rawValue)'>\(HTML.clock(time, length: 12))\(HTML.badge(level.rawValue, tone))<b>\(origin.service.shortened(to: 40))</b>
            <span class='long'>\(message.shortened(to: Self.maximumShownLength)) <small>\(facts.shortened(to: Self.maximumShownLength))</small></span>
            \(trace)\(HTML.link("Changes before", to: ChangesSection.link(before: time)))</div>
            """
    }
}

extension [TelemetryAttribute] {
    var text: String { map { "\($0.key)=\($0.value)" }.joined(separator: " ") }
}
