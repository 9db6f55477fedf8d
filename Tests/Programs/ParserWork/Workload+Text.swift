#if DEBUG
    @testable import ApusAlerting
    import ApusAuthorization
    import ApusPatterns
    import ApusPromQL
    import ApusText

    extension Workload {
        /// Normalizers and languages.
        static var text: [Workload] {
            [
                Workload("planted quadratic", 100, scales: false, { Array(0..<$0) }) { numbers in
                    var seen: [Int] = []
                    for number in numbers.prefix(numbers.count / 4) where !seen.contains(number) { seen.append(number) }
                },
                Workload("plain: marks", 2100, scales: false, marks) { _ = $0.plain },
                Workload("plainCode: marks", 200, marks) { _ = $0.plainCode.hashValue },
                Workload("plainCode: marks between joiners", 200, { "a" + "\u{301}\u{200D}\u{316}\u{200B}" * $0 }) {
                    _ = $0.plainCode.hashValue
                },
                Workload("trimmed: flags and blanks", 100, { " " * $0 + "🇩🇪" * $0 + " " * $0 }) { _ = $0.trimmed },
                Workload("host name: marks", 300, marks) { try require(HostName.canonical($0) == nil) },
                Workload("text file: UTF-16", 50, { [0xFF, 0xFE] + Array(("a\0" * $0).utf8) }) {
                    _ = try TextFile.decode($0)
                },
                Workload("duration", 30, { "1ms" * $0 }) { try require(GoDuration.parse($0) != nil) },
                Workload("suggestion", 100, { "x" * $0 }) { _ = EditDistance.hint(for: $0, among: ["sum"]) },
                Workload("regex: alternatives", 15, scales: false, { list($0, "|") { _ in "a" } }) {
                    _ = try LinearRegex($0)
                },
                Workload(
                    "regex: nested repeats", 3, scales: false, rejected: "instructions",
                    {
                        "(" * $0 + "a" + "){99}" * $0
                    }
                ) { _ = try LinearRegex($0) },
                Workload("regex: backtracking", 40, { "a" * $0 }) {
                    try require(!LinearRegex("(a*)*(a|aa)+b").isFound(in: $0))
                },
                Workload(
                    "regex: large class", 40, scales: false,
                    { count in
                        ("[" + list(count) { String(Unicode.Scalar(0x4E00 + 2 * $0) ?? "a") } + "]", "z" * count)
                    }
                ) { try require(!LinearRegex($0.0).isFound(in: $0.1)) },
                Workload("PromQL: matchers", 15, scales: false, { "up{" + list($0, ",") { "l\($0)='v'" } + "}" }) {
                    _ = try Query($0)
                },
                Workload("PromQL: nesting", 3, scales: false, { "(" * $0 + "1" + ")" * $0 }) { _ = try Query($0) },
                Workload("PromQL: operators", 3, scales: false, { "1" + "+1" * $0 }) { _ = try Query($0) },
                Workload("template: strings", 8, { ("{{ \"a\" }}" + "b" * 20) * $0 }) {
                    _ = try GoTemplate($0, for: .rule)
                },
                Workload("path: dot segments", 20, { "/a;x/%2e%2e/%2F" * $0 }) { try require(RequestPath($0) != nil) },
            ]
        }
    }
#endif
