import ApusDeployment
import ApusPrimitives
import ApusResilience
import Foundation

/// Runs a command line that may leave a daemon behind, as `haproxy -D -sf` does.
enum ShellCommand {
    private static let timeout = Duration.seconds(60)

    /// Cancellation does not interrupt it: half a reload could leave no proxy running.
    ///
    /// - Throws: `CtlFailure` unless it succeeds in time.
    static func run(_ line: String) async throws {
        let command = ProcessCommand("/bin/sh", ["-c", line], environment: ProcessInfo.processInfo.environment)
        let end: ChildProcess.End
        do {
            end = try await Task.detached {
                try await Deadline.within(timeout) {
                    try await ChildProcess.run(command, input: STDIN_FILENO, output: STDOUT_FILENO)
                }
            }.value
        } catch let error as DeploymentError {
            throw CtlFailure(.error, "'\(line)': \(error)")
        } catch {
            throw CtlFailure(.error, "'\(line)' did not end within \(DurationText.rounded(timeout))")
        }
        guard end.exitStatus == 0 else { throw CtlFailure(.error, "'\(line)' \(end)") }
    }
}
