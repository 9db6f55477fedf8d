import ArgumentParser
import Testing

@testable import apus

@Suite struct MetricValueTests {
    private typealias Export = MetricExport

    private func values(_ cells: [String], _ flags: String = "") throws -> [Double] {
        let rows: [String] = zip(Export.rows, cells).map { "\($0.time);\($1)\n" }
        return try Export.series("Time;Value\n" + rows.joined(), flags)[0].samples.map(\.value)
    }

    @Test func `values are converted to their most frequent unit`() throws {
        let text: String = Export.text("Time,p99\n") { "\($0.time),\($0.index == 42 ? "2.50 s" : "\($0.value) ms")" }
        Export.expect(text)
        #expect(try Export.report(text).notes == ["units were converted: 1 s = 1000 ms"])
    }

    @Test func `units of time, size, rate and count are converted`() throws {
        let cases: [(cells: [String], values: [Double])] = [
            (["2 ms", "500 µs", "1.1 s", "2 mins", "1 hour", "1m 30s"], [0.002, 5e-4, 1.1, 120, 3600, 90]),
            (["900 KiB", "1.5 MiB", "512 B", "0"], [900, 1536, 0.5, 0]),
            (["900 kB/s", "1,5 MB/s", "60 MB/min"], [900, 1500, 1000]),
            (["900 Kbps", "2 Mb/s"], [900, 2000]),
            (["950 req/s", "1.20K req/s", "2M req/s"], [950, 1200, 2e6]),
            (["950", "1.2 K", "3 Mil", "1 Bil"], [950, 1200, 3e6, 1e9]),
            (["$950", "$1.2K"], [950, 1200]),
            (["12.5%", "3 %"], [12.5, 3]),
        ]
        for (cells, expected) in cases { #expect(try values(cells) == expected, "\(cells)") }
        #expect(try values(["900 KB", "2 MB"], "--binary-units") == [900, 2048])
    }

    @Test(arguments: [["5 Mb", "5 MB"], ["5%", "0.05"], ["5 ms", "7"], ["5 MB", "5 MB/s"], ["5", "2m"]])
    func `units that measure different things are rejected`(cells: [String]) {
        let error = #expect(throws: ValidationError.self) { try values(cells) }
        #expect(error?.message.hasPrefix("line 3: '\(cells[1])' has a unit that cannot be converted") == true)
    }

    @Test func `each series has its own unit, which may be in a column`() throws {
        Export.expect(
            Export.text("metric,time,value,unit\n") {
                "latency,\($0.time),\($0.index == 42 ? "2.5,Seconds" : "\($0.value),Milliseconds")\n"
                    + "memory,\($0.time),\($0.other) MB,"
            }, names: ["latency", "memory"])
    }

    @Test func `null markers are missing samples`() throws {
        let markers: [String] = ["", "null", "NaN", "-", "No data", "(empty)", "#DIV/0!", "#NV", "\\N", "+Inf"]
        #expect(try values(["1"] + markers).count(where: \.isNaN) == markers.count)
    }

    @Test func `another column can show the decimal mark`() throws {
        let series: [RecordedSeries] = try Export.series("Zeit;Anfragen;Last\n14.03.2026;1.234;0,5\n")
        #expect(series.map { $0.samples[0].value } == [1234, 0.5])
        #expect(try values(["1\u{202F}234,5", "'-2", "=\"3\""]) == [1234.5, -2, 3])
    }

    @Test func `a file is read in the encoding of its mark or of the flag, and in no other`() throws {
        let text: String = Export.text("Zeit\tGröße\n") { "14.03.2026 14:\($0.minute)\t\($0.value) µs" }
        let windows: [UInt8] = text.unicodeScalars.map { UInt8($0.value) }
        let wide: [UInt8] = [0xFF, 0xFE] + windows.flatMap { [$0, 0] }
        let unmarked: [UInt8] = Array(wide.dropFirst(2))
        for bytes in [windows, unmarked] {
            let error = #expect(throws: (any Error).self) { try AnomalyCommand.parse(["-"]).report(on: bytes) }
            #expect(error.map { "\($0)" }?.contains("as UTF-8, or name its encoding with --encoding") == true)
        }
        let files: [([UInt8], [String])] = [
            (windows, ["--encoding", "windows-1252"]), (unmarked, ["--encoding", "utf-16le"]), (wide, []),
        ]
        for (bytes, flags) in files {
            let analysis: SeriesAnalysis = try AnomalyCommand.parse(["-"] + flags).report(on: bytes).analyses[0]
            #expect(analysis.title == "Größe (μs)" && analysis.points[42].alarm != nil)
        }
    }
}
