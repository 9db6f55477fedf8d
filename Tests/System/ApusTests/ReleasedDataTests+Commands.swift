import Foundation
import TestSupport
import Testing

extension ReleasedDataTests {
    /// The prefix that runs a command with the sample's clock, when neither telemetry nor certificates have expired.
    var backThen: String { "env " + sample.environment.map { "\($0)='\($1)'" }.sorted().joined(separator: " ") }

    /// Returns the words that run a shell command in the sample's directory, with `apus` on the path.
    func words(_ command: String) -> [String] {
        [
            "sh", "-c", "cd \"$1\" && PATH=\"$0:$PATH\" && \(command)", apus.deletingLastPathComponent().path,
            sample.path,
        ]
    }

    func start(_ command: String, until text: String) async throws -> BackgroundProgram {
        let program = try BackgroundProgram(words("exec \(command)"))
        try await program.wait(for: text)
        return program
    }

    /// Repeats a command until it succeeds and prints all of `texts`.
    func expect(_ command: String, _ texts: String...) async throws {
        var last = ""
        try? await eventually {
            let (status, output) = try await ForeignProgram(words(command)).outcome()
            last = status == 0 && texts.allSatisfy { output.contains($0) } ? "" : "\(status): \(output)"
            return last.isEmpty
        }
        try #require(last.isEmpty, "\(command)")
    }
}
