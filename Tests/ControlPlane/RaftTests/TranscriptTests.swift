import Foundation
import Testing

/// Scenarios of whole clusters, recorded and reviewed as text. `APUS_REWRITE_TRANSCRIPTS=1 swift test --filter
/// TranscriptTests` records the current behaviour; review the diff by hand.
@Suite struct TranscriptTests {
    private static let directory = URL(filePath: #filePath).deletingLastPathComponent().appending(path: "Transcripts")

    private static var names: [String] {
        let files = (try? FileManager.default.contentsOfDirectory(atPath: directory.path)) ?? []
        return files.filter { $0.hasSuffix(".txt") }.sorted()
    }

    @Test func thereAreTranscripts() {
        #expect(Self.names.count >= 12)
    }

    @Test(arguments: names) func aRerunMatchesTheTranscript(name: String) throws {
        let file = Self.directory.appending(path: name)
        let expected = try String(contentsOf: file, encoding: .utf8)
        let actual = try Transcript.rerun(expected)
        if ProcessInfo.processInfo.environment["APUS_REWRITE_TRANSCRIPTS"] != nil {
            try actual.write(to: file, atomically: true, encoding: .utf8)
            return
        }
        let lines = zip(actual.split(separator: "\n"), expected.split(separator: "\n"))
        if let position = Array(lines).firstIndex(where: { $0 != $1 }) {
            let (now, recorded) = Array(lines)[position]
            Issue.record("\(name): \"\(now)\" where the transcript has \"\(recorded)\"")
        }
        #expect(actual.count == expected.count)
    }
}
