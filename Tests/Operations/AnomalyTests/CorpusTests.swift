import Foundation
import NAB
import TestSupport
import Testing

struct CorpusTests {
    @Test func `labels become windows that cover their anomalies and do not overlap`() {
        let anomalous: [Range<Int>] = [1..<2, 100..<101, 104..<105, 150..<180]
        let labels: [Bool] = (0..<200).map { row in anomalous.contains { $0.contains(row) } }
        let series = LabelledSeries(name: "a/b", seconds: [], values: [], labels: labels)
        #expect(series.windows == [0...3, 98...106, 148...179])
        #expect(series.group == "a")
    }

    @Test func `cloud series are read with quotes and missing values, and a bad row is named`() throws {
        let files = try TemporaryDirectory()
        defer { withExtendedLifetime(files) {} }
        let folder = URL(filePath: files.file("cloud"))
        #expect(throws: NABCorpus.Unreadable.self) { try CloudCorpus.series(in: folder) }
        try FileManager.default.createDirectory(at: folder.appending(path: "data/a"), withIntermediateDirectories: true)
        let file = folder.appending(path: "data/a/b.csv")
        let text = "TimeStamp,Value,Label\r\n\"1970-01-01T00:01:00Z\",\"2.5\",\"1\"\r\n1970-01-01 00:02:00,,0\r\n"
        try text.write(to: file, atomically: false, encoding: .utf8)
        let series = try #require(try CloudCorpus.series(in: folder).first)
        #expect(series.seconds == [60, 120] && series.windows == [0...1])
        #expect(series.values[0] == 2.5 && series.values[1].isNaN)
        try (text + "1970-01-01 00:03:00,1,yes").write(to: file, atomically: false, encoding: .utf8)
        let error = #expect(throws: NABCorpus.Unreadable.self) { try CloudCorpus.series(in: folder) }
        #expect(error?.description.contains("1,yes") == true)
    }

    @Test(arguments: SyntheticSeries.Fault.allCases)
    func `a synthetic fault changes the series only within its window`(fault: SyntheticSeries.Fault) throws {
        var (first, second) = (SyntheticSeries(seed: 1), SyntheticSeries(seed: 1))
        let (plain, faulty) = (first.series(.daily, faults: []), second.series(.daily, faults: [fault]))
        let window = try #require(faulty.windows.first)
        let changed: [Int] = plain.values.indices.filter { plain.values[$0] != faulty.values[$0] }
        #expect(plain.windows.isEmpty && !changed.isEmpty && changed.allSatisfy { window.contains($0) })
    }
}
