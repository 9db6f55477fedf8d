import ApusPrimitives
import ApusPromQL
import Testing

@Suite struct QueryTests {
    private let source = MemorySeries(
        [3.0, .nan, 1, 2].enumerated().map { index, value in
            Series(
                labels: Labels(name: "x", ["n": "\(index)"]),
                samples: (0..<10).map { Sample(time: $0 * 1000, value: value) })
        })

    private static let mistakes: [(String, String)] = [
        ("sum(rat(x[5m]))", "1:5: unknown function 'rat'; did you mean 'rate'?"),
        (
            "x\n  / histogram_quantil(1, x)",
            "2:5: unknown function 'histogram_quantil'; did you mean 'histogram_quantile'?"
        ),
        ("summ by (a) (x)", "1:1: 'summ' is no aggregation; did you mean 'sum'?"),
        ("x unles y", "1:3: expected an operator or the end, found 'unles'; did you mean 'unless'?"),
        ("x = 0", "1:3: expected an operator or the end, found '='; did you mean '=='?"),
        (
            "rate(x)",
            "1:6: argument 1 of rate: expected type range vector, found instant vector; add a range such as [5m]"
        ),
        ("x > 5min", "1:5: '5min' is not a number or a duration"),
        ("info(x)", "1:1: the function 'info' of Prometheus is not supported"),
        ("x{a=“b”}", #"1:5: expected a value in quotes, found '\u{201C}'"#),
        ("sum(x\n", "1:6: expected ',' or ')', found the end"),
    ]

    @Test(arguments: mistakes)
    func `a mistake is reported with its position and a suggestion`(text: String, message: String) {
        #expect(#expect(throws: QueryError.self) { try Query(text) }?.description == message)
    }

    @Test func `sorting puts NaN last`() throws {
        for (text, order) in [
            ("sort(x)", "2301"), ("sort_desc(x)", "0321"), ("topk(2, x)", "03"), ("bottomk(2, x)", "23"),
        ] {
            let samples = try QueryEngine().instant(Query(text), at: 5000, in: source).samples
            #expect(samples?.map { $0.labels["n"] }.joined() == order)
        }
    }

    @Test func `length and depth are bounded`() throws {
        let depth = QueryLimits.maxDepth
        let deepest = String(repeating: "abs(", count: depth - 1) + "x" + String(repeating: ")", count: depth - 1)
        #expect(try QueryEngine().instant(Query(deepest), at: 0, in: source).samples?.count == 4)
        let chain = "x" + String(repeating: "+x", count: depth)
        for text in [
            "abs(\(deepest))", chain, String(repeating: "(", count: 9_000), String(repeating: " ", count: 20_000),
        ] {
            #expect(#expect(throws: QueryError.self) { try Query(text) }?.code == .limit)
        }
    }

    @Test func `samples, steps and work are bounded`() throws {
        var engine = QueryEngine()
        func code(_ text: String, to: Int64 = 0) -> QueryError.Code? {
            #expect(throws: QueryError.self) {
                try engine.range(Query(text), from: 0, to: to, stepMilliseconds: 1, in: source)
            }?.code
        }
        #expect(code("sum_over_time(x[200y:1ms])") == .limit)
        #expect(
            try engine.range(Query("1"), from: 0, to: 10_999, stepMilliseconds: 1, in: source)[0].samples.count
                == 11_000)
        #expect(code("1", to: 11_000) == .limit)
        #expect([code("1", to: .max), code("1", to: -1), code("x[1m]")] == [.invalid, .invalid, .invalid])
        let doubling = (0..<20).reduce("x") { inner, _ in "label_join(\(inner), 'n', '', 'n', 'n')" }
        #expect(code(doubling) == .limit)
        engine.limits.maxVisits = 10_000
        #expect(code("sum_over_time(vector(1)[1s:1ms])", to: 100) == .limit)
        engine.limits.maxSamples = 39
        #expect(code("x @ 9") == .limit)
    }

    @Test func `a damaged query is rejected or evaluated, and never traps`() {
        var maker = RandomQuery(random: SeededRandom(seed: 1))
        var rejected = 0
        for _ in 0..<1_000 {
            var text = Array(maker.vector(depth: 2))
            text[Int.random(in: text.indices, using: &maker.random)] =
                "\\\"'`#@[](){}:.-e09é ".randomElement(using: &maker.random) ?? " "
            if Bool.random(using: &maker.random) { text.removeLast(Int.random(in: text.indices, using: &maker.random)) }
            if (try? QueryEngine().instant(Query(String(text)), at: 0, in: source)) == nil { rejected += 1 }
        }
        #expect((500..<1_000).contains(rejected))
    }

    @Test func `labels round-trip through their text`() throws {
        let labels = Labels(name: "a:b", ["z": "\"\\\n\u{1B}\u{9B}é", "a": "1", "empty": ""])
        #expect("\(labels)" == #"a:b{a="1", z="\"\\\n\x1b\u009bé"}"#)
        #expect(try Labels(parsing: "\(labels)") == labels)
    }
}
