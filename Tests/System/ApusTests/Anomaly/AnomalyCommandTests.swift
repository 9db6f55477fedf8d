import Foundation
import TestSupport
import Testing

@Suite(.timeLimit(.minutes(5))) struct AnomalyCommandTests {
    /// Forty minutes of 1000.5 to 1002.5, three of 2500.25, and five as before.
    private static let values = (0..<48).map { (40..<43).contains($0) ? 2500.25 : 1000.5 + Double($0 % 3) }

    private func anomaly(_ text: String, _ words: String...) async throws -> (status: Int32, output: String) {
        try await ForeignProgram([try BuiltProgram.url("apus").path, "anomaly", "-"] + words).outcome(input: text)
    }

    private func rows(_ row: (_ minute: String, _ value: Double) -> String) -> [String] {
        Self.values.enumerated().map { row(String(format: "%02d", $0), $1) }
    }

    private var plain: String { "time,value\n" + rows { "2026-03-01 14:\($0):00,\($1)\n" }.joined() }

    @Test func `the sample of the page is what the command prints`() async throws {
        let page = "docs/guides/operations/anomaly-command.md"
        let sample = try #require(PageSamples.blocks(of: page, from: "```console", to: "```").first)
        var rest = Substring(try await "$ apus anomaly latency.csv\n" + anomaly(plain).output)
        // The page shortens the explanations.
        for part in sample.split(separator: "…") {
            rest = rest[try #require(rest.firstRange(of: part), "\(part) is not in \(rest)").upperBound...]
        }
        #expect(rest == "\n")
        let tolerant = try await anomaly(plain, "--relative-tolerance", "2").output
        #expect(tolerant.hasSuffix("alarms: 0, anomalies that lasted: 0\n"))
    }

    @Test func `a plot is written beside the report, and never over a CSV file`() async throws {
        let directory = try TemporaryDirectory()
        let outcome = try await anomaly(plain + "Total,1\n", "--plot", directory.file("a.svg"), "--chart")
        #expect(outcome.status == 0 && outcome.output.contains("─^") && outcome.output.contains("Note: line 50"))
        #expect(try String(contentsOfFile: directory.file("a.svg"), encoding: .utf8).hasPrefix("<svg xmlns="))
        #expect(try await anomaly(plain, "--plot", directory.file("a.csv")).status == 64)
        let failure = try await anomaly(plain, "--plot", directory.file("missing/a.svg"))
        #expect(failure.status == 1 && failure.output.contains("Error: cannot write"))
    }

    @Test func `files as people save them give the same verdicts`() async throws {
        let expected = try await anomaly(plain, "--all").output
        #expect(expected.contains("\n2026-03-01 14:42:00,2500.25,"))
        let german = rows { "01.03.2026 14:\($0);" + "\($1)".replacing(".", with: ",") + " ms\r\n" }
        let american = rows { "\"3/1/26 2:\($0) PM\",\"\(Int($1) / 1000),\("\($1)".dropFirst())\"\n" }
        let files = [
            "\u{FEFF}Latenz, März;\r\n\r\nZeit;Wert\r\n" + german.joined(),
            "when,latency\n" + american.joined(),
            rows { "2026-03-01T15:\($0):00.000+01:00\t\($1)\n" }.reversed().joined(),
            "# exported\nhost,value,timestamp,count\n"
                + rows { "a,\($1),\(1_772_373_600_000 + (Int($0) ?? 0) * 60_000),7\n" }.joined(),
        ]
        for file in files {
            #expect(try await anomaly(file, "--all", "--dates", "mdy").output == expected, "\(file.prefix(80))")
        }
    }

    @Test(arguments: [
        ("", "there are no rows with numbers"),
        ("time,value\n2026-03-01,1\n2026-03-02,high\n", "line 3: 'high' is not a number"),
        ("time,value\n2026-02-28,1\n2026-03-01,1\n2026-02-30,1\n", "line 4: '2026-02-30' is not a time"),
        ("time,value\n01/02/2026,1\n", "line 2: '01/02/2026' can be read in two ways; give --dates"),
        ("time;value\n2026-03-01;1.234\n", "line 2: '1.234' can be read in two ways; give --decimal"),
        ("time,value\n2026-03-01,1,5\n", "line 2 has 3 cells, not 2"),
        ("time,value\n2026-03-01,9 ms\n2026-03-02,1 MB\n", "line 3: '1 MB' has a unit that cannot be converted"),
        ("time,value\n2026-03-01,1\n2026-03-02,a\u{1B}[2J\n", "line 3: 'a [2J' is not a number"),
        ("2026-03-01,1,2\n", "the columns 2, 3 have numbers but no names; choose with --column"),
        ("time,value\n2026-03-01,\"1\n", "line 2 opens a quote"),
        ("time,value\n9999-03-01,1\n", "line 2: '9999-03-01' is not between"),
        ("1\nNaN\n2\n", "the warm-up takes 30 samples, and there are only 2"),
    ])
    func `an error or an ambiguity in a file is reported`(text: String, message: String) async throws {
        let outcome = try await anomaly(text)
        #expect(outcome.status == 1 && outcome.output.contains(message), "\(outcome.output)")
    }
}
