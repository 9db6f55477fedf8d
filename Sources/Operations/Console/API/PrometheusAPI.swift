import ApusHosting
import ApusJSON
import ApusPromQL
import ApusTelemetryStore
import Foundation
import HTTPTypes
import Hummingbird

/// The part of Prometheus's HTTP API that reads series (prometheus.io/docs/prometheus/latest/querying/api).
struct PrometheusAPI: Sendable {
    /// Of an answer, whose JSON takes far more memory than its samples.
    static let maximumPoints = 500_000
    private static let maximumSelectors = 32
    /// Times and steps end in the year 5138, far from an overflow.
    private static let maximumSeconds = 1e11

    let store: TelemetryStore
    let access: ProgramAccess
    private let querying = SerialWork("apus.console.query", maximumWaiting: 32)

    func addRoutes(to router: Router<ServiceContext>) {
        add("query", to: router) { fields, _ in try instant(fields) }
        add("query_range", to: router) { fields, _ in try range(fields) }
        add("series", to: router) { fields, _ in
            guard fields["match[]"] != nil else { throw Problem.badRequest("match[] is missing.") }
            return .array(try labelSets(fields).map(Self.json))
        }
        add("labels", to: router) { fields, _ in Self.json(try labelSets(fields).flatMap { $0.pairs.map(\.name) }) }
        add("label/:name/values", to: router) { fields, name in Self.json(try labelSets(fields).map { $0[name] }) }
    }

    private func add(
        _ path: String, to router: Router<ServiceContext>,
        _ data: @escaping @Sendable (QueryFields, _ name: String) throws -> JSONValue
    ) {
        for method in [HTTPRequest.Method.get, .post] {
            router.on(RouterPath("/api/v1/\(path)"), method: method) { request, context -> Response in
                try access.check(request, context)
                do {
                    let (fields, name) = (try await QueryFields(request, context), context.parameters.get("name") ?? "")
                    return try await querying.perform {
                        try Response(json: ["status": "success", "data": data(fields, name)] as JSONValue)
                    }
                } catch let error as QueryError {
                    return try Self.failure("\(error)", isInvalid: error.code == .invalid)
                } catch let problem as Problem where problem.status == 400 {
                    return try Self.failure(problem.detail ?? problem.title, isInvalid: true)
                }
            }
        }
    }

    private func instant(_ fields: QueryFields) throws -> JSONValue {
        let time = try time("time", in: fields) ?? store.nowUnixNanoseconds / 1_000_000
        switch try QueryEngine().instant(Query(fields["query"] ?? ""), at: time, in: store) {
        case .scalar(let value): return ["resultType": "scalar", "result": Self.point(time, Self.text(value))]
        case .string(let text): return ["resultType": "string", "result": Self.point(time, text)]
        case .matrix(let series): return try Self.matrix(series)
        case .vector(let samples):
            let result = samples.map { sample -> JSONValue in
                ["metric": Self.json(sample.labels), "value": Self.point(time, Self.text(sample.value))]
            }
            return ["resultType": "vector", "result": .array(result)]
        }
    }

    private func range(_ fields: QueryFields) throws -> JSONValue {
        let step = try fields.value("step", as: "a positive duration, such as 15 or 1m") { text in
            (Self.milliseconds(seconds: text) ?? PrometheusDuration.milliseconds(text)).flatMap { $0 > 0 ? $0 : nil }
        }
        guard let start = try time("start", in: fields), let end = try time("end", in: fields), let step else {
            throw Problem.badRequest("start, end and step are needed.")
        }
        return try Self.matrix(
            QueryEngine().range(Query(fields["query"] ?? ""), from: start, to: end, stepMilliseconds: step, in: store))
    }

    private func labelSets(_ fields: QueryFields) throws -> [Labels] {
        let (start, end) = (try time("start", in: fields) ?? .min, try time("end", in: fields) ?? .max)
        guard fields.all("match[]").count <= Self.maximumSelectors else {
            throw Problem.badRequest("match[] may be given at most \(Self.maximumSelectors) times.")
        }
        let selectors = try fields.all("match[]").map { text in
            guard let selector = try Query(text).selector else {
                throw Problem.badRequest("match[] must be a selector.")
            }
            return selector
        }
        return Set((selectors.isEmpty ? [[]] : selectors).flatMap { store.labels(matching: $0, from: start, to: end) })
            .sorted()
    }

    private func time(_ name: String, in fields: QueryFields) throws -> Int64? {
        try fields.value(name, as: "seconds since 1970, or a time such as 2026-01-31T12:00:00Z") { text in
            let dates = [true, false].lazy.map {
                try? Date.ISO8601FormatStyle(includingFractionalSeconds: $0).parse(text)
            }
            return Self.milliseconds(
                seconds: dates.compactMap(\.self).first.map { "\($0.timeIntervalSince1970)" } ?? text)
        }
    }

    private static func milliseconds(seconds text: String) -> Int64? {
        Double(text).flatMap { abs($0) < maximumSeconds ? Int64(($0 * 1000).rounded()) : nil }
    }

    private static func matrix(_ series: [Series]) throws -> JSONValue {
        guard series.reduce(0, { $0 + $1.samples.count }) <= maximumPoints else {
            throw QueryError(.limit, "the answer would have more than \(maximumPoints) points")
        }
        let result = series.map { one -> JSONValue in
            ["metric": json(one.labels), "values": .array(one.samples.map { point($0.time, text($0.value)) })]
        }
        return ["resultType": "matrix", "result": .array(result)]
    }

    private static func point(_ time: Int64, _ value: String) -> JSONValue {
        .array([.number(Double(time) / 1000), .string(value)])
    }

    private static func text(_ value: Double) -> String {
        guard value.isFinite else { return value.isNaN ? "NaN" : value > 0 ? "+Inf" : "-Inf" }
        return Int64(exactly: value).map { String($0) } ?? String(value)
    }

    private static func json(_ labels: Labels) -> JSONValue { .object(labels.dictionary.mapValues { .string($0) }) }

    private static func json(_ texts: [String]) -> JSONValue {
        .array(Set(texts).subtracting([""]).sorted().map { .string($0) })
    }

    private static func failure(_ message: String, isInvalid: Bool) throws -> Response {
        try Response(
            json: ["status": "error", "errorType": isInvalid ? "bad_data" : "execution", "error": message],
            status: isInvalid ? 400 : 422)
    }
}
