import ApusHosting
import ApusJSON
import ApusObservability
import ApusTelemetryStore
import ApusText
import Hummingbird
import Logging

/// Traces, log lines and summaries as JSON, for `apus top`, `apus trace` and `apus logs`.
struct TelemetryAPI: Sendable {
    let store: TelemetryStore
    let access: ProgramAccess

    func addRoutes(to router: Router<ServiceContext>) {
        get("top", on: router) { fields, _ in
            let window = try duration("window", in: fields) ?? .seconds(60)
            return try await SerialWork.pages.perform {
                TopReport(
                    routes: store.routes(last: window), graph: store.serviceGraph(last: window),
                    processes: store.processes,
                    store: store.statistics)
            }
        }
        get("traces/:id", on: router) { _, text in
            guard let id = TraceContext.TraceID(shortened: text) else {
                throw Problem.badRequest("A trace ID has up to 32 hexadecimal digits.")
            }
            guard let trace = try await store.trace(id) else {
                throw Problem.notFound("Trace \(id) was not found: it was not sampled, or has expired.")
            }
            return TraceReport(trace)
        }
        get("spans", on: router) { fields, _ in
            let query = try SpanQuery(
                service: fields["service"], name: fields["name"],
                onlyFailed: fields.value("failed", as: "true or false") { Bool($0) } ?? false,
                slowerThan: duration("slowerThan", in: fields), text: fields["text"] ?? "", time: time(fields),
                limit: limit(fields))
            return try await store.spans(query).map(SpanReport.init)
        }
        get("logs", on: router) { fields, _ in
            let levels = Logger.Level.allCases.map(\.rawValue).joined(separator: ", ")
            let query = try LogQuery(
                service: fields["service"],
                level: fields.value("level", as: "one of \(levels)") { Logger.Level(rawValue: $0.lowercased()) }
                    ?? .trace,
                traceID: fields.value("trace", as: "up to 32 hexadecimal digits") {
                    TraceContext.TraceID(shortened: $0)
                },
                text: fields["text"] ?? "", time: time(fields), limit: limit(fields))
            let cursor = try fields.value("after", as: "the cursor of an earlier response") { LogCursor($0) }
            let page = try await store.logs(query, after: cursor)
            return LogReport(lines: page.lines.map(LineReport.init), cursor: page.cursor.description)
        }
    }

    private func get<Report: Encodable & Sendable>(
        _ path: String, on router: Router<ServiceContext>,
        _ report: @escaping @Sendable (QueryFields, _ id: String) async throws -> Report
    ) {
        router.get(RouterPath("/api/\(path)")) { request, context -> Response in
            try access.check(request, context)
            return try await Response(json: report(QueryFields(request, context), context.parameters.get("id") ?? ""))
        }
    }

    private func duration(_ name: String, in fields: QueryFields) throws -> Duration? {
        try fields.value(name, as: "a duration, such as 250ms or 5m", GoDuration.parse)
    }

    private func time(_ fields: QueryFields) throws -> ClosedRange<Int64> {
        let now: Int64 = store.nowUnixNanoseconds / 1_000_000
        let ends: [ClosedRange<Int64>?] = try ["since", "until"].map { name in
            try fields.value(name, as: SearchTime.expected) { SearchTime.milliseconds($0, now: now) }
        }
        let start: Int64 = (ends[0]?.lowerBound ?? 0) * 1_000_000
        let end: Int64 = ends[1].map { $0.upperBound * 1_000_000 + 999_999 } ?? .max
        guard start <= end else { throw Problem.badRequest("since must not be later than until.", field: "since") }
        return start...end
    }

    private func limit(_ fields: QueryFields) throws -> Int {
        let most = TelemetryStore.maximumResults
        return try fields.value("limit", as: "0 to \(most)") { Int($0).flatMap { (0...most).contains($0) ? $0 : nil } }
            ?? 100
    }
}
