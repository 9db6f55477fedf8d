import ApusDocuments
import ApusResilience
import NIOPosix

/// What a source of policies tells its guard.
enum PolicyNews: Sendable {
    /// All there are, the oldest first.
    case policies([MeshDocument])
    /// One of them is wrong.
    case refused(String)
    /// The source is out of reach, or has lost its data.
    case trouble(String)
}

/// Reads policy files again when they change.
struct PolicyFileFollower {
    /// Polling sees every way to replace a file, the swapped links of a mounted `ConfigMap` included.
    static let pollInterval = Duration.milliseconds(500)

    let paths: [String]
    let time: TimeSource

    /// - Throws: `PolicyError` if they are wrong at the start; `CancellationError`.
    func run(_ receive: @Sendable (PolicyNews) -> Void) async throws {
        var told = try await read()
        receive(.policies(try MeshDocument.read(told.get()).documents))
        var seen = told
        while true {
            try await time.sleep(for: Self.pollInterval)
            let texts = try await read()
            defer { seen = texts }
            // Half of a file can be valid too, so a change must be seen twice.
            guard texts == seen, texts != told else { continue }
            told = texts
            do {
                receive(.policies(try MeshDocument.read(texts.get()).documents))
            } catch {
                receive(.refused("\(error)"))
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
