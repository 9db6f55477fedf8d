import ApusDeployment
import ApusDocuments
import Foundation

/// Runs a program with the webhook's JSON as its input. No text of an alert reaches its arguments, or a shell.
struct CommandReceiver: Sendable {
    private let words: [String]

    init(_ node: PolicyNode) throws {
        let command = try PolicyFields(node, allowing: Integration.commonFields + ["command"]).require("command")
        let words = try command.strings()
        guard let program = words.first, !program.isEmpty, !(command.isScalar && program.contains(" ")) else {
            throw command.error("expected a list of a program and its arguments, like [logger, -t, alerts]")
        }
        let path = ProcessInfo.processInfo.environment["PATH"]?.split(separator: ":") ?? []
        let candidates = program.contains("/") ? [command.resolve(program)] : path.map { "\($0)/\(program)" }
        guard let found = candidates.first(where: FileManager.default.isExecutableFile) else {
            throw command.error("there is no program '\(program)' that can be run")
        }
        self.words = [found] + words.dropFirst()
    }

    /// When the task is cancelled, the program is killed with its process group.
    func send(_ message: NoticeMessage) async throws {
        // Use a file, since a pipe would block or break if the program does not read its input.
        var template = Array((NSTemporaryDirectory() + "/apus-notice-XXXXXX").utf8CString)
        let descriptor = mkstemp(&template)
        guard descriptor >= 0 else {
            throw Integration.Failure(description: "no temporary file: \(String(cString: strerror(errno)))")
        }
        unlink(template)
        let input = FileHandle(fileDescriptor: descriptor, closeOnDealloc: false)
        defer { close(descriptor) }
        try input.write(contentsOf: message.json())
        try input.seek(toOffset: 0)
        let command = ProcessCommand(
            words[0], Array(words.dropFirst()), environment: ProcessInfo.processInfo.environment)
        let end: ChildProcess.End = try await ChildProcess.run(command, input: descriptor, output: nil)
        guard end.exitStatus == 0 else { throw Integration.Failure(description: "the command \(end)") }
    }
}
