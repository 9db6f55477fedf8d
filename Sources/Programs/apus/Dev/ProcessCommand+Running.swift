import ApusDeployment
import Foundation

extension ProcessCommand {
    private static let interruptTimeout: Duration = .seconds(5)

    /// Runs the command to its end, with its output in the terminal.
    ///
    /// - Throws: `CommandError` with `name` if it fails or exceeds `timeout`; `CancellationError`.
    func run(as name: String, timeout: Duration = .seconds(86_400)) async throws {
        let child = try await ChildProcess.start(self, log: nil)
        let limit = Task {
            try? await Task.sleep(for: timeout)
            guard child.isRunning else { return }
            // SwiftPM's compilers have their own process groups, and only SwiftPM can stop them.
            child.signal(SIGINT)
            await Task { try? await Task.sleep(for: Self.interruptTimeout) }.value
            child.signal(SIGKILL)
        }
        let end = await withTaskCancellationHandler {
            await child.end()
        } onCancel: {
            limit.cancel()
        }
        limit.cancel()
        try Task.checkCancellation()
        guard end.exitStatus == 0 else { throw CommandError("`\(name)` \(end)") }
    }

    /// Runs a short command, and returns its standard output, which passes through a file in `directory`.
    func output(as name: String, through directory: String) async throws -> Data {
        let file = "\(directory)/output"
        defer { unlink(file) }
        let words = ["-c", #"exec "$@" >"$0""#, file, program] + arguments
        try await ProcessCommand("/bin/sh", words, environment: environment).run(
            as: name, timeout: DevPlatform.startTimeout)
        return try Data(contentsOf: URL(filePath: file))
    }
}
