#if DEBUG
    import ApusCSV
    import ApusPatterns
    import ApusPromQL

    extension Harness {
        private static let series: MemorySeries = MemorySeries(
            ["0.5", "+Inf"].flatMap { bound in
                let values: [Double] = [1, 5, 2, bound == "0.5" ? .nan : 1e308]
                let samples = values.enumerated().map { Sample(time: 60_000 * Int64($0.offset), value: $0.element) }
                return ["a", "b"].map { Series(labels: Labels(name: $0, ["le": bound]), samples: samples) }
            })

        /// A query that parses is also evaluated, because its numbers and durations are used only then.
        static let promQL = Harness(name: "promql") {
            utf8([
                #"sum by (le) (rate(a{le=~"0.*|\\+Inf",x!='\u00e9'}[5m] offset -1m)) # note"#,
                "a / on (le) group_left (x) b > bool 0x1F ^ -2e3", "a and ignoring (le) b or vector(time()) unless b",
                "quantile_over_time(0.9, a[1h30m:5m] @ 120.5)", "topk(2, a @ end()) % 3", "quantile without () (1, a)",
                "histogram_quantile(0.5, a) + histogram_fraction(0, 1, b)", "count_values(`v`, round(a, 0.5))",
                #"label_join(label_replace(a, "x", "$1", "le", "(.).*"), "y", "-", "x", "le")"#,
                "predict_linear(a[2m * 2], 60) atan2 holt_winters(b[300], 0.5, 0.5)", #"absent({"a", "le"="1"})"#,
                "days_in_month(a) + day_of_year(timestamp(b))", "sort(clamp(irate(a[step() + 2m]), NaN, Inf))",
            ])
        } run: { input in
            let query = try Query(String(decoding: input, as: UTF8.self))
            var engine = QueryEngine()
            (engine.limits.maxSamples, engine.limits.maxVisits) = (2000, 20_000)
            _ = try engine.instant(query, at: 180_000, in: series)
            engine.version = .v3
            _ = try engine.range(query, from: 0, to: 180_000, stepMilliseconds: 90_000, in: series)
        }

        /// The input is a pattern, and a text after the first line feed.
        static let regex = Harness(name: "regex") {
            utf8([
                "^/(?P<id>\\d{1,3})(?:/[^/\\s]+?)*$\n/12/a/b", "(?i)\\b(caf\u{E9}|t.a)\\B?\\.\nTea. caf\u{E9}",
                "(a*)*(a|aa){2,}[\\w\u{4E00}-\u{4E10}-]\naaa\u{4E01}",
            ])
        } run: { input in
            let parts = input.split(separator: 0x0A, maxSplits: 1, omittingEmptySubsequences: false)
            let regex = try LinearRegex(String(decoding: parts[0], as: UTF8.self))
            let bytes: [UInt8] = Array(parts.dropFirst().joined().prefix(32))
            if let same = regex.replacing(in: bytes, with: "\\0") { precondition(same == bytes) }
            let text = String(decoding: bytes, as: UTF8.self)
            let isWhole: Bool = Array(text.utf8).withUnsafeBytes { regex.matches($0) }
            precondition(regex.expanding("$0", ifMatches: text) == (isWhole ? text : nil))
            precondition(!isWhole || regex.isFound(in: text))
            _ = regex.expanding(text, ifMatches: text)
        }

        static let csv = Harness(name: "csv") {
            [[0xFF, 0xFE, 0x61, 0, 0x2C, 0, 0x62, 0]]
                + utf8([
                    "a,b\r\n" + CSV.line(["=1", "x\"y\nz", "\u{E9}"]), "sep=|\na|5\" disk| \"b\" c\n",
                    "\u{FEFF}# note\na;b\n1.234,5 ms;$-2e3\n",
                ])
        } run: { input in
            let text: String = try CSVFile(input).text
            for row in (try? CSVTable(measurements: text).rows) ?? [] { _ = row.cells.map(WrittenNumber.init) }
            let cells: [[String]] = try CSVTable(text) { $0 == "a" }.rows.map(\.cells)
            let again: CSVTable = try CSVTable(cells.map(CSV.line).joined(separator: "\n")) { _ in false }
            precondition(again.rows.map { $0.cells.map(CSV.unescaped) } == cells.map { $0.map(CSV.unescaped) })
        }
    }
#endif
