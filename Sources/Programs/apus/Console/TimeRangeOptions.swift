import ApusConsole
import ApusObservability
import ArgumentParser

struct TimeRangeOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "The start of the time range.",
            discussion:
                "An age (2h), a date (2026-01-31) or a time ('2026-01-31 14:05'). UTC unless it has an offset (+01:00).",
            valueName: "time"))
    var since: String?
    @Option(help: ArgumentHelp("The end of the time range; a date includes that whole day.", valueName: "time"))
    var until: String?

    func validate() throws {
        let now: Int64 = Timestamp.unixNanoseconds / 1_000_000
        func time(_ text: String?, flag: String) throws -> ClosedRange<Int64>? {
            guard let text else { return nil }
            guard let time = SearchTime.milliseconds(text, now: now) else {
                throw ValidationError("\(flag): '\(text)' must be \(SearchTime.expected)")
            }
            return time
        }
        let start: Int64 = try time(since, flag: "--since")?.lowerBound ?? 0
        let end: Int64 = try time(until, flag: "--until")?.upperBound ?? .max
        guard start <= end else { throw ValidationError("--since must not be later than --until") }
    }
}
