import Foundation

extension ChildProcess {
    /// Runs a command that may leave a daemon behind, and shares the standard error with it. Cancellation kills its process group.
    ///
    /// - Parameters:
    ///   - input: the descriptor that it reads, or nil for none.
    ///   - output: the descriptor that it writes to, or nil for none.
    /// - Throws: `DeploymentError` if it cannot be started, or `CancellationError`.
    package static func run(_ command: ProcessCommand, input: Int32?, output: Int32?) async throws -> End {
        let id: Int32 = try await Spawner.shared.startUnguarded(command, input: input, output: output)
        let child: ChildProcess = ChildProcess(id: id, hasGroup: true, sparesDaemons: true)
        let end: End = await withTaskCancellationHandler {
            await child.end()
        } onCancel: {
            child.signal(SIGKILL)
        }
        try Task.checkCancellation()
        return end
    }
}
