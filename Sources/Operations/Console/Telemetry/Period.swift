import ApusJSON
import ApusObservability
import ApusPromQL
import ApusTelemetryStore
import Foundation

/// The time range of a page. It ends at the field `until` or now, and begins at `since` or `last` before its end.
struct Period: Sendable {
    static let lengths: [(name: String, seconds: Int64)] = [
        ("1m", 60), ("5m", 300), ("15m", 900), ("1h", 3_600), ("6h", 21_600), ("24h", 86_400),
    ]
    private static let steps: Int64 = 60

    let fields: PeriodFields
    /// The end of the period; nil means now.
    let until: Date?
    /// The range in milliseconds since 1970.
    let milliseconds: ClosedRange<Int64>

    init(_ visit: Visit, standard: String = "15m", in telemetry: TelemetryStore) throws {
        try self.init(PeriodFields(visit, standard: standard), in: telemetry)
    }

    init(_ fields: PeriodFields, in telemetry: TelemetryStore) throws {
        guard let seconds = Self.lengths.first(where: { $0.name == fields.last })?.seconds else {
            throw Problem.badRequest("last must be one of \(Self.lengths.map(\.name).joined(separator: ", ")).")
        }
        let now: Int64 = telemetry.nowUnixNanoseconds / 1_000_000
        func time(_ text: String, _ label: String) throws -> ClosedRange<Int64>? {
            guard !text.isEmpty else { return nil }
            if let time = Int64(text), (0...SearchTime.maxMilliseconds).contains(time) { return time...time }
            guard let time = SearchTime.milliseconds(text, now: now) else {
                throw Problem.badRequest("\(label) must be \(SearchTime.expected).")
            }
            return time
        }
        let end: Int64? = try time(fields.until, "“To”")?.upperBound
        let start: Int64 = try time(fields.since, "“From”")?.lowerBound ?? (end ?? now) - seconds * 1_000
        guard start <= end ?? now else {
            let clock: String = Figures.clock(Date(unixMilliseconds: now))
            throw Problem.badRequest(
                end == nil ? "“From” is in the future: it is now \(clock) UTC." : "“From” must not be later than “To”.")
        }
        self.fields = fields
        until = end.map(Date.init(unixMilliseconds:))
        milliseconds = start...(end ?? now)
    }

    /// Creates the shortest period that reaches back to `start`, in milliseconds since 1970, or else the longest.
    init(from start: Int64, until: Date?, in telemetry: TelemetryStore) {
        let end: Int64 = until?.unixMilliseconds ?? telemetry.nowUnixNanoseconds / 1_000_000
        let length = Self.lengths.first { $0.seconds * 1_000 >= end - start } ?? Self.lengths[Self.lengths.count - 1]
        fields = PeriodFields(last: length.name, until: until == nil ? "" : String(end))
        self.until = until
        milliseconds = (end - length.seconds * 1_000)...end
    }

    var name: String { fields.last }
    var length: Duration { .milliseconds(milliseconds.upperBound - milliseconds.lowerBound) }
    var stepMilliseconds: Int64 { max(1, (milliseconds.upperBound - milliseconds.lowerBound) / Self.steps) }
    /// A period that ends now includes the records of senders whose clocks are ahead.
    var nanoseconds: ClosedRange<Int64> {
        (milliseconds.lowerBound * 1_000_000)...(until == nil ? .max : milliseconds.upperBound * 1_000_000 + 999_999)
    }
    /// The window of `rate` in a chart. It holds at least two samples of a target that is scraped every 15 s.
    var rateWindow: String { "\(max(30, 2 * stepMilliseconds / 1_000))s" }
    /// Long periods cost more, and are refreshed less often.
    var refresh: Duration? { until == nil ? max(.seconds(5), .milliseconds(stepMilliseconds / 6)) : nil }

    /// Completes the phrase "in …".
    var text: HTML {
        guard fields.since.isEmpty else {
            let start: HTML = .time(Date(unixMilliseconds: milliseconds.lowerBound))
            return "the range from \(start) to \(until.map(HTML.time) ?? "now")"
        }
        let length = Figures.age(seconds: length / .seconds(1))
        return until.map { "the \(length) before \(HTML.time($0))" } ?? "the last \(length)"
    }

    /// Returns links to the same page with other lengths.
    func choices(at target: String) -> HTML {
        let links: [HTML] = Self.lengths.map {
            "<a href='\(target.with(["last": $0.name]))'\(if: $0.name == name, " aria-current='true'")>\($0.name)</a>"
        }
        return "<div class='choices' role='group' aria-label='Time range'>\(links)</div>"
    }

    /// Says that a search stopped at its limit, and links to the part of this period that it did not reach.
    func continuation(before unixNanoseconds: Int64, of count: Int, _ noun: String, at target: String) -> HTML {
        let end: Int64 = max(milliseconds.lowerBound, min(unixNanoseconds / 1_000_000, milliseconds.upperBound - 1))
        let rest: String = target.with(["since": String(milliseconds.lowerBound), "until": String(end)])
        return """
            <div class='pager'><span>The search stopped after the latest \(count) matching \(noun).</span>
            \(HTML.button("Search older \(noun)", to: rest))</div>
            """
    }
}

extension SerialWork {
    /// The queue on which pages run their queries.
    static let pages = SerialWork("apus-console-pages", maximumWaiting: 32)
}

extension TelemetryStore {
    func instant(_ query: String, in period: Period) throws -> [InstantSample] {
        try queryEngine.instant(Query(query), at: period.milliseconds.upperBound, in: self).samples ?? []
    }

    func range(_ query: String, in period: Period) throws -> [Series] {
        try queryEngine.range(
            Query(query), from: period.milliseconds.lowerBound, to: period.milliseconds.upperBound,
            stepMilliseconds: period.stepMilliseconds, in: self)
    }

    func serviceSelect(_ visit: Visit) -> HTML {
        .select(
            "Service", name: "service", [("", "all")] + services.prefix(HTML.maximumRows).map { ($0, $0) },
            chosen: visit["service"])
    }
}

extension Visit {
    func optional(_ name: String) -> String? { self[name].isEmpty ? nil : self[name] }

    /// A random 64-bit ID has fewer digits only once in a million, so a shorter number is treated as text.
    private static let minTraceIDDigits: Int = 12

    /// The text in the search box, if it has the form of a trace ID.
    var searchedTrace: TraceContext.TraceID? {
        trimmed("q").utf8.count < Self.minTraceIDDigits ? nil : TraceContext.TraceID(shortened: trimmed("q"))
    }
}
