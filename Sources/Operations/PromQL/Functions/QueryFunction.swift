import ApusPrimitives

struct QueryFunction: Sendable {
    typealias Transform = @Sendable (_ value: Double, _ numbers: [Double]) -> Double?
    typealias BucketReduce = @Sendable (_ sorted: [(bound: Double, count: Double)], _ numbers: [Double]) -> Double

    enum Body {
        /// A function of each value of an instant vector, and of the scalar arguments.
        case each(Transform)
        case window(keepsName: Bool, RangeWindow.Reduce)
        /// A function of the buckets of each classic histogram, and of the scalar arguments.
        case histogram(BucketReduce)
        case sort(descending: Bool)
        /// `scalar` and `vector`.
        case convert
        case absent, labelReplace, labelJoin, timestamp, time, pi
    }

    let parameters: [Query.ValueType]
    let counts: ClosedRange<Int>
    let result: Query.ValueType
    let body: Body

    /// The functions that are not supported, because they are experimental in Prometheus.
    static let missing: Set = [
        "mad_over_time", "sort_by_label", "sort_by_label_desc", "info", "limitk", "limit_ratio", "histogram_quantiles",
        "ts_of_min_over_time", "ts_of_max_over_time", "ts_of_first_over_time", "ts_of_last_over_time", "start", "end",
        "step", "range", "min_of", "max_of", "start_timestamp",
    ]

    static let all: [String: QueryFunction] = [ofValues, ofDates, ofRanges, ofHistograms, others]
        .reduce(RealFunctions.byName.mapValues(plain)) { $0.merging($1) { first, _ in first } }

    private init(
        _ parameters: [Query.ValueType], _ body: Body, counts: ClosedRange<Int>? = nil,
        result: Query.ValueType = .vector
    ) {
        (self.parameters, self.body, self.result) = (parameters, body, result)
        self.counts = counts ?? parameters.count...parameters.count
    }

    private static let ofValues: [String: QueryFunction] = [
        "abs": plain { $0.magnitude },
        "ceil": plain { $0.rounded(.up) },
        "floor": plain { $0.rounded(.down) },
        "sqrt": plain { $0.squareRoot() },
        "deg": plain { $0 * 180 / .pi },
        "rad": plain { $0 * .pi / 180 },
        "sgn": plain { $0 < 0 ? -1 : $0 > 0 ? 1 : $0 },
        "round": Self([.vector, .scalar], .each { round($0, inverse: 1 / ($1.first ?? 1)) }, counts: 1...2),
        "clamp_min": Self([.vector, .scalar], .each { larger($0, $1[0]) }),
        "clamp_max": Self([.vector, .scalar], .each { -larger(-$0, -$1[0]) }),
        "clamp": Self(
            [.vector, .scalar, .scalar], .each { $1[1] < $1[0] ? nil : larger($1[0], -larger(-$0, -$1[1])) }),
    ]

    private static let ofDates: [String: QueryFunction] = [
        "minute": date { _, second in second / 60 % 60 },
        "hour": date { _, second in second / 3600 },
        // The first of January 1970 was a Thursday.
        "day_of_week": date { day, _ in (day.daysSince1970 % 7 + 11) % 7 },
        "day_of_month": date { day, _ in day.day },
        "day_of_year": date { day, _ in day.daysSince1970 - CivilDate(year: day.year, month: 1, day: 0).daysSince1970 },
        "days_in_month": date { day, _ in
            28 + Int64((29...31).count { CivilDate(year: day.year, month: day.month, day: $0).exists })
        },
        "month": date { day, _ in day.month },
        "year": date { day, _ in day.year },
    ]

    private static let ofRanges: [String: QueryFunction] = [
        "rate": window { $0.extrapolated(isCounter: true, perSecond: true) },
        "increase": window { $0.extrapolated(isCounter: true, perSecond: false) },
        "delta": window { $0.extrapolated(isCounter: false, perSecond: false) },
        "irate": window { $0.lastChange(isRate: true) },
        "idelta": window { $0.lastChange(isRate: false) },
        "resets": window { $0.count { $1 < $0 } },
        "changes": window { $0.count { $0 != $1 && !($0.isNaN && $1.isNaN) } },
        "deriv": window { $0.line(origin: $0.first.time)?.slope },
        "predict_linear": window([.matrix, .scalar]) { window in
            window.line(origin: window.now).map { $0.slope * window.numbers[0] + $0.intercept }
        },
        "holt_winters": smoothing,
        "double_exponential_smoothing": smoothing,
        "sum_over_time": window { $0.sum },
        "avg_over_time": window { $0.mean },
        "min_over_time": window { Statistics.extreme($0.values, by: <) },
        "max_over_time": window { Statistics.extreme($0.values, by: >) },
        "count_over_time": window { Double($0.samples.count) },
        "present_over_time": window { _ in 1 },
        "stdvar_over_time": window { $0.variance },
        "stddev_over_time": window { $0.variance.squareRoot() },
        "quantile_over_time": window([.scalar, .matrix]) { Statistics.quantile($0.numbers[0], of: Array($0.values)) },
        "last_over_time": Self([.matrix], .window(keepsName: true) { $0.last.value }),
        "first_over_time": Self([.matrix], .window(keepsName: true) { $0.first.value }),
    ]

    private static let ofHistograms: [String: QueryFunction] = [
        "histogram_quantile": Self([.scalar, .vector], .histogram { Statistics.quantile($1[0], ofBuckets: $0) }),
        "histogram_fraction": Self(
            [.scalar, .scalar, .vector], .histogram { Statistics.fraction(from: $1[0], to: $1[1], ofBuckets: $0) }),
        "histogram_count": native, "histogram_sum": native, "histogram_avg": native, "histogram_stddev": native,
        "histogram_stdvar": native,
    ]

    /// Native histogram functions ignore float samples, as in Prometheus. All samples here are floats.
    private static let native: QueryFunction = Self([.vector], .each { _, _ in nil })

    private static let others: [String: QueryFunction] = [
        "absent": Self([.vector], .absent),
        "absent_over_time": Self([.matrix], .absent),
        "label_replace": Self([.vector, .string, .string, .string, .string], .labelReplace),
        "label_join": Self([.vector, .string, .string, .string], .labelJoin, counts: 3...64),
        "sort": Self([.vector], .sort(descending: false)),
        "sort_desc": Self([.vector], .sort(descending: true)),
        "timestamp": Self([.vector], .timestamp),
        "vector": Self([.scalar], .convert),
        "scalar": Self([.vector], .convert, result: .scalar),
        "time": Self([], .time, result: .scalar),
        "pi": Self([], .pi, result: .scalar),
    ]

    private static let smoothing = Self(
        [.matrix, .scalar, .scalar], .window(keepsName: false) { window throws(QueryError) in try window.smoothed() })

    private static func plain(_ transform: @escaping @Sendable (Double) -> Double) -> Self {
        Self([.vector], .each { value, _ in transform(value) })
    }

    private static func window(
        _ parameters: [Query.ValueType] = [.matrix], _ reduce: @escaping @Sendable (RangeWindow) -> Double?
    ) -> Self {
        Self(parameters, .window(keepsName: false) { reduce($0) })
    }

    /// Returns a function that extracts a part of a UTC date, or NaN outside the years 0 to 9999.
    private static func date(_ part: @escaping @Sendable (CivilDate, _ secondOfDay: Int64) -> Int64) -> Self {
        let body = Body.each { value, _ in
            guard (-62_167_219_200..<253_402_300_800).contains(value) else { return .nan }
            let second = (Int64(value) % 86_400 + 86_400) % 86_400
            return Double(part(CivilDate(daysSince1970: (Int64(value) - second) / 86_400), second))
        }
        return Self([.vector], body, counts: 0...1)
    }

    /// Rounds to a multiple of 1 / `inverse`. Ties round up.
    private static func round(_ value: Double, inverse: Double) -> Double {
        (value * inverse + 0.5).rounded(.down) / inverse
    }

    /// As Go's `math.Max`: NaN wins over all but infinity.
    private static func larger(_ left: Double, _ right: Double) -> Double {
        if left == .infinity || right == .infinity { return .infinity }
        if left == right { return left.sign == .plus ? left : right }
        return left.isNaN || right.isNaN ? .nan : max(left, right)
    }
}
