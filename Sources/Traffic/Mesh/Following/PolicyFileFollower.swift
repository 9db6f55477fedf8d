import ApusDocuments
import ApusResilience
import NIOPosix

enum PolicyUpdate: Sendable {
    /// All policies, the oldest first.
    case policies([MeshDocument])
    /// A policy is invalid.
    case rejected(String)
    /// The source is unreachable, or has lost its data.
    case unavailable(String)
}

struct PolicyFileFollower {
    /// Polling detects every way of replacing a file, including the symlink swap of a mounted `ConfigMap`.
    static let pollInterval = Duration.milliseconds(500)

    let paths: [String]
    let time: TimeSource

    /// - Throws: `PolicyError` if the files are invalid at startup; `CancellationError`.
    func run(_ receive: @Sendable (PolicyUpdate) -> Void) async throws {
        var reported = try await read()
        receive(.policies(try MeshDocument.read(reported.get()).documents))
        var seen = reported
        while true {
            try await time.sleep(for: Self.pollInterval)
            let texts = try await read()
            defer { seen = texts }
            // A half-written file can be valid, so a change must be seen in two polls.
            guard texts == seen, texts != reported else { continue }
            reported = texts
            do {
                receive(.policies(try MeshDocument.read(texts.get()).documents))
            } catch {
                receive(.rejected("\(error)"))
            }
        }
    }

    private func read() async throws -> Result<[PolicyText], PolicyError> {
        do {
            return .success(try await NIOThreadPool.singleton.runIfActive { [paths] in try PolicyText.read(paths) })
        } catch let error as PolicyError {
            return .failure(error)
        }
    }
}
