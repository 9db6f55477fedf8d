import ApusPromQL
import Testing

@Suite struct Prometheus3Tests {
    private static func series(_ labels: Labels, _ values: [Double]) -> Series {
        Series(labels: labels, samples: values.enumerated().map { Sample(time: Int64($0) * 60_000, value: $1) })
    }

    private static let source: MemorySeries = MemorySeries([
        series(Labels(name: "x"), [2, 4, 6, 8, 10, 12]), series(Labels(name: "once"), [1]),
        series(Labels(name: "a.b", ["c.d": "é", "text": "1\n2"]), [1, 1]),
        series(Labels(name: "young"), [0.8, 1.8]), series(Labels(name: "h", ["le": "1"]), [0, 2]),
        series(Labels(name: "h", ["le": "3"]), [0, 6]), series(Labels(name: "h", ["le": "+Inf"]), [0, 8]),
    ])

    private func result(_ text: String, _ version: PromQLVersion) throws -> String {
        var engine = QueryEngine()
        engine.version = version
        let samples: [InstantSample] = try engine.instant(Query(text), at: 300_000, in: Self.source).samples ?? []
        return samples.map { "\($0.labels) \(Float($0.value))" }.joined(separator: "; ")
    }

    private static let syntax: [(String, String)] = [
        ("1h30m", "{} 5400.0"), ("x > 10s", "x 12.0"), ("-1500ms", "{} -1.5"), ("1_000", "{} 1000.0"),
        ("count_over_time(x[150])", "{} 3.0"), ("count_over_time(x[60.5])", "{} 2.0"),
        ("count_over_time(x[90:20])", "{} 5.0"), ("x offset 60", "x 10.0"), ("x offset 0", "x 12.0"),
        ("x @ 2m offset -60", "x 8.0"), (#"{"a.b"}"#, #"{"a.b", "c.d"="é", text="1\n2"} 1.0"#),
        (#"sum by ("c.d") ({"c.d"="é", 'a.b',})"#, #"{"c.d"="é"} 1.0"#), (#"count({text=~"1.2"})"#, "{} 1.0"),
        (#"x * on () group_left ("c.d") {"a.b"}"#, #"{"c.d"="é"} 12.0"#),
        (#"label_replace(x, "e f", "g", "", "")"#, #"x{"e f"="g"} 12.0"#), ("first_over_time(x[90])", "x 10.0"),
        ("histogram_fraction(0.5, 2, h)", "{} 0.375"), ("histogram_fraction(-Inf, +Inf, h)", "{} 1.0"),
        ("count_over_time(x[(4 + 1) * 1m / 2])", "{} 3.0"), ("x offset (2 * 1m) + 1", "{} 9.0"),
        ("histogram_count(x) or vector(7)", "{} 7.0"), ("double_exponential_smoothing(x[150], 0.5, 0.5)", "{} 12.0"),
    ]

    @Test(arguments: syntax)
    func `both versions accept the syntax of Prometheus 3`(query: String, expected: String) throws {
        for version in PromQLVersion.allCases { #expect(try result(query, version) == expected) }
    }

    private static let differences: [(String, String, String)] = [
        ("count_over_time(x[5m])", "{} 6.0", "{} 5.0"), ("once", "once 1.0", ""),
        ("count_over_time(x[2m:1m])", "{} 3.0", "{} 2.0"), ("absent_over_time(once[5m])", "", "{} 1.0"),
        ("increase(young[10m])", "{} 2.3", "{} 2.0"), ("x atan2 0", "x 1.5707964", "{} 1.5707964"),
        ("stddev(x / 0)", "{} 0.0", "{} nan"),
    ]

    @Test(arguments: differences)
    func `the version decides where Prometheus 2 and 3 differ`(query: String, old: String, new: String) throws {
        #expect(try [result(query, .v2), result(query, .v3)] == [old, new])
        #expect(QueryEngine().version == .v2)
    }

    @Test(arguments: [#"x{"y"}"#, #"{""}"#, "{x}", "x[0]", "x[-5]", "x[1e99]", "x[NaN]", "1__0", "1.5m", "x[1/0]"])
    func `what Prometheus 3 rejects is rejected`(text: String) {
        #expect(throws: QueryError.self) { try Query(text) }
    }

    @Test func `version 3 rejects an ambiguous match even if a comparison filters it out`() throws {
        #expect(try result("h > on () x", .v2) == "")
        #expect(throws: QueryError.self) { try result("h > on () x", .v3) }
    }

    @Test func `a duration may depend on the steps of the query`() throws {
        let query = try Query("count_over_time(x[max_of(step(), range() / 2) + 1])")
        let series = try QueryEngine().range(
            query, from: 60_000, to: 300_000, stepMilliseconds: 60_000, in: Self.source)
        #expect(series.map { $0.samples.map(\.value) } == [[2, 3, 3, 3, 3]])
        #expect(throws: QueryError.self) { try result("rate(x[step()])", .v3) }
    }

    @Test func `labels with quoted names round-trip through their text`() throws {
        for labels in [Labels(name: "a.b"), Labels(name: "a b", ["1": "x", "\"\n": "y"])] {
            #expect(try Labels(parsing: "\(labels)") == labels)
        }
    }
}
