import Foundation

extension RunRecord {
    /// The steps that a long timeline keeps at its beginning, after each fault, and at its end.
    private static let context: Int = 12

    /// Returns the events as lines, and then the output. Repetitions are counted, and steps far from any fault are left out.
    func timeline(sources: [UInt64: String] = [:]) -> [String] {
        var merged: [(event: Event, count: Int)] = []
        for event in events {
            if let last = merged.last, last.event.kind == .step, last.event.text == event.text {
                merged[merged.count - 1].count += 1
            } else {
                merged.append((event, 1))
            }
        }
        let marks: [Int] = [0, merged.count - Self.context] + merged.indices.filter { merged[$0].event.kind == .fault }
        var lines: [String] = []
        var skipped: Int = 0
        for (index, (event, count)) in merged.enumerated() {
            guard marks.contains(where: { ($0 - 3...$0 + Self.context).contains(index) }) else {
                skipped += count
                continue
            }
            if skipped > 0 { lines.append("            … \(exchange(&skipped, with: 0)) more") }
            let time: String = String(format: "%9.3f", Double(event.microseconds) / 1e6)
            let source: String = event.frames.lazy.compactMap { sources[$0] }.first.map { " (\($0))" } ?? ""
            lines.append(
                "\(time) \(event.kind == .fault ? "!" : " ") \(event.text)\(source)\(count > 1 ? ", \(count) times" : "")"
            )
        }
        return lines + output.map { "  printed   \($0)" }
    }
}

extension ExplorationFailure {
    init(_ record: RunRecord) async {
        let sources: [UInt64: String] = await SourceLines.find(
            Set(record.events.flatMap(\.frames) + record.failureFrames))
        let source: String = record.failureFrames.lazy.compactMap { sources[$0] }.first.map { " (\($0))" } ?? ""
        self.init(
            reason: (record.failure ?? "") + source, faults: record.faults, timeline: record.timeline(sources: sources),
            seed: record.plan.description)
    }

    /// Describes two runs of the same plan that have taken different courses.
    init(_ first: RunRecord, differsFrom second: RunRecord) async {
        let same: Int = zip(first.events, second.events).prefix {
            ($0.microseconds, $0.text) == ($1.microseconds, $1.text)
        }.count
        let place: String = first.events.dropFirst(same).first.map { "at \"\($0.text)\"" } ?? "between these steps"
        var record: RunRecord = first
        record.failure =
            "The application escapes the simulation: the same run went differently in two processes, \(place). It may "
            + "depend on a file, a process ID, or the order of a collection whose keys are objects."
        await self.init(record)
    }
}
