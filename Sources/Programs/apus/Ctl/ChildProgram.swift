import ApusChannels
import ApusDeployment
import Foundation

/// A program that a command runs, and that shares the command's input and output.
struct ChildProgram {
    private let command: ProcessCommand

    /// - Parameter environment: variables to add to those of this process.
    init(_ words: [String], environment: [String: String]) {
        command = ProcessCommand(
            "/usr/bin/env", ["--"] + words, environment: ProcessInfo.processInfo.environment.merging(environment) { $1 }
        )
    }

    /// Runs the program, which may outlive this process, and returns its exit status.
    func run() async throws -> Int32 {
        try await starting {
            try await ChildProcess.run(command, input: STDIN_FILENO, output: STDOUT_FILENO).exitStatus
        }
    }

    /// Runs the program, which must not outlive this process, and returns its exit status. Cancellation kills it.
    ///
    /// From this call on, SIGINT and SIGTERM no longer end this process.
    func runSupervised() async throws -> Int32 {
        // The terminal sends Ctrl-C to the program too, and many programs take a second one as a demand to abort.
        signal(SIGINT, SIG_IGN)
        let termination: InterruptSignals = InterruptSignals([SIGTERM])
        let child: ChildProcess = try await starting {
            try await ChildProcess.startInForeground(command, input: STDIN_FILENO, output: STDOUT_FILENO)
        }
        let forwarding: Task<Void, any Error> = Task {
            try await termination.wait()
            child.signal(SIGTERM)
        }
        defer { forwarding.cancel() }
        return await withTaskCancellationHandler {
            await child.end().exitStatus
        } onCancel: {
            child.signal(SIGKILL)
        }
    }

    /// Converts the error of a failed start, which `CtlProgram` would report as wrong usage.
    private func starting<Value>(_ body: () async throws -> Value) async throws -> Value {
        do {
            return try await body()
        } catch let error as DeploymentError {
            throw CtlFailure(.error, "\(error)")
        }
    }
}

/// Catches signals from its creation on.
struct InterruptSignals {
    private let interrupted: Signal<Void>
    private let sources: [any DispatchSourceSignal]

    init(_ numbers: [Int32] = [SIGINT, SIGTERM]) {
        let interrupted = Signal<Void>()
        self.interrupted = interrupted
        sources = numbers.map { number in
            signal(number, SIG_IGN)
            let source = DispatchSource.makeSignalSource(signal: number, queue: .global())
            source.setEventHandler { interrupted.send() }
            source.resume()
            return source
        }
    }

    /// Returns when a signal has arrived. It may be called only once.
    func wait() async throws {
        defer { for source in sources { source.cancel() } }
        try await interrupted.value
    }
}
