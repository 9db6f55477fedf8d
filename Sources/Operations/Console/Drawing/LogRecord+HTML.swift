import ApusObservability
import Foundation
import Logging

extension LogRecord {
    private static let maxSummaryLength: Int = 240
    private static let exceptionKeys: [String] = ["exception.type", "exception.message"]

    /// Returns a short summary that expands to the whole record.
    func html(linksToTrace: Bool) -> HTML {
        let time: Date = Date(unixNanoseconds: unixNanoseconds)
        let tone: HTML.Tone = level >= .error ? .bad : level == .warning ? .warning : .plain
        let changes: HTML = .link("Changes before", to: ChangesSection.link(before: time))
        let trace: HTML? = traceID.map { .link("Trace", to: TracesSection.link(to: $0)) }
        let fields: HTML = .fields(
            [
                "message": message, "instance": origin.instance, "logger": logger,
                "scope version": scope?.version ?? "", "trace ID": traceID?.description ?? "",
            ],
            attributes + (scope?.attributes ?? []))
        return """
            <div class='log \(tone.rawValue)'><details><summary>\(HTML.clock(time, length: 12))\(HTML.badge(level.rawValue, tone))
            <b>\(origin.service.shortened(to: 40))</b>
            <span class='brief'>\(foldBadge)\(message.headline(Self.maxSummaryLength)) <small>\(attributeSummary)</small></span></summary>
            <div class='record'>\(fields)\(HTML.resource(resource))\(if: linksToTrace, "<p>\(changes)</p>")</div></details>
            \(linksToTrace ? trace : changes)</div>
            """
    }

    private var foldBadge: HTML {
        if attributes[key: "exception.stacktrace"] != nil { return .badge("stack trace") }
        let count: Int = attributes.reduce(message.lineCount) { max($0, $1.value.description.lineCount) }
        return count > 1 ? .badge("\(count) lines") : ""
    }

    /// The exception and the error come first. The source location is left to the expanded record.
    private var attributeSummary: String {
        let exception: String = Self.exceptionKeys.compactMap { attributes[key: $0]?.description }.joined(
            separator: ": ")
        let others: [TelemetryAttribute] = attributes.filter {
            !$0.key.hasPrefix("exception.") && !$0.key.hasPrefix("code.")
        }
        let pairs: [String] = (others.filter { $0.key == "error" } + others.filter { $0.key != "error" }).map {
            "\($0.key)=\($0.value.description.headline(Self.maxSummaryLength))"
        }
        return ([exception.headline(Self.maxSummaryLength)] + pairs).joined(separator: " ")
            .shortened(to: Self.maxSummaryLength)
    }
}
