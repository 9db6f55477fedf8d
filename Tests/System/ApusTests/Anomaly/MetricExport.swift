import ArgumentParser
import Foundation
import Testing

@testable import apus

/// Writes and reads exports of 48 minutes from 2026-03-14 14:00 UTC, with a spike at 14:42.
enum MetricExport {
    struct Row {
        let index: Int

        /// The minute, with two digits.
        var minute: String { String(format: "%02d", index) }
        var time: String { "2026-03-14 14:\(minute):00" }
        var iso: String { "2026-03-14T14:\(minute):00Z" }
        var epoch: Int { 1_773_496_800 + 60 * index }
        var value: Int { index == 42 ? 2500 : 800 + index % 3 }
        /// The value of a second series. It has no spike, and would hide the spike of `value` if the two were mixed.
        var other: Int { 5000 + index % 5 }
    }

    static let rows: [Row] = (0..<48).map(Row.init)

    static func text(_ head: String, newestFirst: Bool = false, _ line: (Row) -> String) -> String {
        head + (newestFirst ? rows.reversed() : rows).map { line($0) + "\n" }.joined()
    }

    static func report(_ text: String, _ flags: String = "", chartWidth: Int? = nil) throws -> AnomalyCommand.Report {
        let words: [String] = ["-"] + flags.split(separator: " ").map(String.init)
        return try AnomalyCommand.parse(words).report(on: Array(text.utf8), chartWidth: chartWidth)
    }

    static func series(_ text: String, _ flags: String = "") throws -> [RecordedSeries] {
        try MetricFile(text, options: .parse(flags.split(separator: " ").map(String.init))).series
    }

    static func times(_ series: RecordedSeries) -> [String] { series.samples.map(series.timing.text) }

    /// Expects that the first series has the times and values of `rows`, and an alarm at the spike.
    static func expect(
        _ text: String, _ flags: String = "", names: [String]? = nil, at location: SourceLocation = #_sourceLocation
    ) {
        do {
            let analyses: [SeriesAnalysis] = try report(text, flags).analyses
            let series: RecordedSeries = analyses[0].series
            let values: [Double] = rows.map { Double($0.value) }
            #expect(times(series) == rows.map(\.time), sourceLocation: location)
            #expect(series.samples.map(\.value) == values, sourceLocation: location)
            #expect(analyses[0].points.dropFirst(42).first?.alarm != nil, sourceLocation: location)
            #expect(analyses.map(\.series.name) == names ?? [series.name], sourceLocation: location)
        } catch {
            Issue.record("\(error)", sourceLocation: location)
        }
    }

    static func expect(
        _ text: String, _ flags: String = "", error message: String, at location: SourceLocation = #_sourceLocation
    ) {
        let error = #expect(throws: ValidationError.self, sourceLocation: location) { _ = try report(text, flags) }
        #expect(error?.message.contains(message) == true, "\(error?.message ?? "")", sourceLocation: location)
    }
}
