import Foundation
import NAB
import Testing

struct NABScorerTests {
    private let standard = NABScorer.Costs.standard

    /// Returns the scorer of a series with 100 rows, of which the first 15 are the probation.
    private func scorer(_ scores: [Int: Double], windows: [ClosedRange<Int>] = [40...49, 80...89]) -> NABScorer {
        NABScorer([((0..<100).map { scores[$0] ?? 0 }, windows)])
    }

    private func score(_ rows: Int...) -> Double {
        scorer(Dictionary(uniqueKeysWithValues: rows.map { ($0, 1) })).outcome(standard, threshold: 1).score
    }

    @Test func `no detections score 0, and the first row of each window 100`() {
        #expect(score() == 0 && scorer([:]).best(standard).score == 0)
        #expect(score(40, 80) == 100)
    }

    @Test func `only the first detection of a window counts, and none in the probation`() {
        #expect(score(14, 40, 41, 49) == 50)
        #expect(NABScorer.probation(rows: 4032) == 604 && NABScorer.probation(rows: 15_000) == 750)
    }

    /// The scaled sigmoid is −tanh(2.5 y), and two windows span 4 points.
    @Test func `late and false detections are worth what the sigmoid says`() {
        #expect(abs(score(45) - 25 * (1 + 0.848_284 / 0.986_614)) < 1e-4)
        #expect(abs(score(15) + 25 * 0.11) < 1e-9)
        #expect(abs(score(58) + 25 * 0.11 * 0.986_614) < 1e-4)
        #expect(abs(score(77) + 25 * 0.11) < 1e-9)
    }

    @Test func `the best threshold depends on the costs`() {
        var scores = Dictionary(uniqueKeysWithValues: (15..<27).map { ($0, 0.6) })
        (scores[40], scores[80]) = (0.9, 0.6)
        let lenient = scorer(scores).best(standard)
        #expect(lenient.threshold == 0.6 && lenient.windowsFound == 2 && lenient.falseAlarms == 12)
        #expect(abs(lenient.score - 67) < 1e-9)
        let strict = scorer(scores).best(NABScorer.Costs(tpWeight: 1, fpWeight: 0.22, fnWeight: 1))
        #expect(strict.threshold == 0.9 && strict.score == 50)
    }

    @Test(arguments: [("windows.json", "profiles.json"), ("labels/combined_windows.json", "config/profiles.json")])
    func `a corpus is read in either directory layout`(windows: String, profiles: String) throws {
        let folder = FileManager.default.temporaryDirectory.appending(path: "nab-\(UUID())")
        defer { try? FileManager.default.removeItem(at: folder) }
        #expect(throws: NABCorpus.Unreadable.self) { try NABCorpus(folder: folder) }
        let files = [
            "data/a/b.csv":
                "timestamp,value\r\n1970-01-01 00:00:00,1\r\n1970-01-01 00:05:00,2\r\n1970-01-02 00:00:00,3",
            windows: #"{"a/b.csv": [["1970-01-01 00:05:00.000000", "1970-01-02 00:00:00.000000"]]}"#,
            profiles: #"{"standard": {"CostMatrix": {"tpWeight": 1, "fnWeight": 2, "fpWeight": 0.11}}}"#,
        ]
        for (name, text) in files {
            let file = folder.appending(path: name)
            try FileManager.default.createDirectory(
                at: file.deletingLastPathComponent(), withIntermediateDirectories: true)
            try text.write(to: file, atomically: false, encoding: .utf8)
        }
        let corpus = try NABCorpus(folder: folder)
        #expect(corpus.series.map(\.seconds) == [[0, 300, 86_400]] && corpus.series.map(\.values) == [[1, 2, 3]])
        #expect(corpus.series.map(\.windows) == [[1...2]] && corpus.profiles["standard"]?.fnWeight == 2)
    }
}
