import ApusJSON
import ApusPromQL
import ApusTelemetryStore
import Foundation

/// The time that a page looks at: the fields `last`, and `until` where it does not end now.
struct Period: Sendable {
    private static let lengths: [(name: String, seconds: Int64)] = [
        ("1m", 60), ("5m", 300), ("15m", 900), ("1h", 3_600), ("6h", 21_600), ("24h", 86_400),
    ]
    private static let steps: Int64 = 60

    let name: String
    /// Nil for now.
    let until: Date?
    /// Since 1970.
    let milliseconds: ClosedRange<Int64>

    init(_ visit: Visit, standard: String = "15m", in telemetry: TelemetryStore) throws {
        let name = visit["last"].isEmpty ? standard : visit["last"]
        guard let seconds = Self.lengths.first(where: { $0.name == name })?.seconds else {
            throw Problem.badRequest("last must be one of \(Self.lengths.map(\.name).joined(separator: ", ")).")
        }
        self.init((name, seconds), until: try visit.moment("until"), in: telemetry)
    }

    /// The shortest that reaches back to `start`, in milliseconds since 1970; or else the longest.
    init(from start: Int64, until: Date?, in telemetry: TelemetryStore) {
        let needed = (until?.unixMilliseconds ?? telemetry.nowUnixNanoseconds / 1_000_000) - start
        self.init(
            Self.lengths.first { $0.seconds * 1_000 >= needed } ?? Self.lengths[Self.lengths.count - 1], until: until,
            in: telemetry)
    }

    private init(_ length: (name: String, seconds: Int64), until: Date?, in telemetry: TelemetryStore) {
        (name, self.until) = (length.name, until)
        let end = until?.unixMilliseconds ?? telemetry.nowUnixNanoseconds / 1_000_000
        milliseconds = (end - length.seconds * 1_000)...end
    }

    var length: Duration { .milliseconds(milliseconds.upperBound - milliseconds.lowerBound) }
    var stepMilliseconds: Int64 { (milliseconds.upperBound - milliseconds.lowerBound) / Self.steps }
    /// Until now, it includes what a clock that is ahead has stamped.
    var nanoseconds: ClosedRange<Int64> {
        (milliseconds.lowerBound * 1_000_000)...(until == nil ? .max : milliseconds.upperBound * 1_000_000)
    }
    /// For `rate` in a chart: at least two samples of a target that is scraped every 15 s.
    var rateWindow: String { "\(max(30, 2 * stepMilliseconds / 1_000))s" }
    /// Seldom enough for long periods, which cost more.
    var refresh: Duration? { until == nil ? max(.seconds(5), .milliseconds(stepMilliseconds / 6)) : nil }

    var text: HTML {
        let length = Figures.age(seconds: length / .seconds(1))
        return until.map { "the \(length) before \(HTML.time($0))" } ?? "the last \(length)"
    }

    /// Links to the same page with other lengths.
    func choices(at target: String) -> HTML {
        let links: [HTML] = Self.lengths.map {
            "<a href='\(target.with(["last": $0.name]))'\(if: $0.name == name, " aria-current='true'")>\($0.name)</a>"
        }
        return "<div class='choices' role='group' aria-label='Period'>\(links)</div>"
    }

    /// For a form.
    var fields: HTML {
        let length = HTML.select("Period", name: "last", Self.lengths.map { ($0.name, $0.name) }, chosen: name)
        let end = until.map {
            HTML.select(
                "Until", name: "until", [(String($0.unixMilliseconds), Figures.clock($0)), ("", "now")],
                chosen: String($0.unixMilliseconds))
        }
        return "\(length)\(end)"
    }
}

extension SerialWork {
    /// For the parts of pages that run queries.
    static let pages = SerialWork("apus-console-pages", maximumWaiting: 32)
}

extension TelemetryStore {
    /// The values at the end of the period.
    func instant(_ query: String, in period: Period) throws -> [InstantSample] {
        try QueryEngine().instant(Query(query), at: period.milliseconds.upperBound, in: self).samples ?? []
    }

    func range(_ query: String, in period: Period) throws -> [Series] {
        try QueryEngine().range(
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
}
