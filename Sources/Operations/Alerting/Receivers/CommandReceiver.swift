import ApusDocuments
import ApusPrimitives
import Foundation

/// Runs a program with the webhook's JSON as its input. No text of an alert reaches its arguments, or a shell.
struct CommandReceiver: Sendable {
    /// Foundation sees the end of a child when a socket closes, which a child that starts at the same moment could inherit.
    private static let turn = Locked(())

    private let words: [String]

    init(_ node: PolicyNode) throws {
        let command = try PolicyFields(node, allowing: Integration.commonFields + ["command"]).require("command")
        let words = try command.strings()
        guard let program = words.first, !program.isEmpty, !(command.isScalar && program.contains(" ")) else {
            throw command.error("expected a list of a program and its arguments, like [logger, -t, alerts]")
        }
        let path = ProcessInfo.processInfo.environment["PATH"]?.split(separator: ":") ?? []
        let places = program.contains("/") ? [command.resolve(program)] : path.map { "\($0)/\(program)" }
        guard let found = places.first(where: FileManager.default.isExecutableFile) else {
            throw command.error("there is no program '\(program)' that can be run")
        }
        self.words = [found] + words.dropFirst()
    }

    /// When the task is cancelled, the program is killed with its process group.
    func send(_ message: NoticeMessage) async throws {
        // A file, since a program that does not read would block a pipe, or break it.
        var template = Array((NSTemporaryDirectory() + "/apus-notice-XXXXXX").utf8CString)
        let descriptor = mkstemp(&template)
        guard descriptor >= 0 else {
            throw Integration.Failure(description: "no temporary file: \(String(cString: strerror(errno)))")
        }
        unlink(template)
        let input = FileHandle(fileDescriptor: descriptor, closeOnDealloc: true)
        try input.write(contentsOf: message.json())
        try input.seek(toOffset: 0)
        let process = Process()
        (process.executableURL, process.arguments) = (URL(filePath: words[0]), Array(words.dropFirst()))
        (process.standardInput, process.standardOutput) = (input, FileHandle.nullDevice)
        try Self.turn.withLock { _ in try process.run() }
        defer {
            if process.isRunning, kill(-process.processIdentifier, SIGKILL) != 0 {
                kill(process.processIdentifier, SIGKILL)
            }
        }
        while process.isRunning { try await Task.sleep(for: .milliseconds(10)) }
        guard process.terminationStatus != 0 else { return }
        let how = process.terminationReason == .exit ? "status" : "signal"
        throw Integration.Failure(description: "the command ended with \(how) \(process.terminationStatus)")
    }
}
