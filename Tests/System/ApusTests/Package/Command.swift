import Foundation
import TestSupport

/// A process with its own environment, which is stopped when this object is released.
final class Command {
    struct Failure: Error, CustomStringConvertible {
        let description: String
    }

    private let process = Process()
    private let folder: TemporaryDirectory

    /// - Parameter name: a path, or a name to be looked up.
    init(_ name: String, _ words: [String], environment: [String: String] = [:]) throws {
        folder = try TemporaryDirectory()
        process.executableURL = URL(filePath: name.contains("/") ? name : "/usr/bin/env")
        process.arguments = (name.contains("/") ? [] : [name]) + words
        process.environment = ["PATH": "/usr/bin:/bin"].merging(environment) { $1 }
        process.currentDirectoryURL = folder.url
        process.standardInput = FileHandle.nullDevice
        process.standardOutput = try Self.file(folder.file("output"))
        process.standardError = try Self.file(folder.file("errors"))
        try process.start()
    }

    private static func file(_ path: String) throws -> FileHandle {
        try Data().write(to: URL(filePath: path))
        return try FileHandle(forWritingTo: URL(filePath: path))
    }

    var isRunning: Bool { process.isRunning }
    var output: String { (try? String(contentsOfFile: folder.file("output"), encoding: .utf8)) ?? "" }
    var errors: String { (try? String(contentsOfFile: folder.file("errors"), encoding: .utf8)) ?? "" }

    /// Stops the process as `systemctl stop` does.
    func stop() async throws {
        kill(process.processIdentifier, SIGTERM)
        try await eventually { !self.process.isRunning }
    }

    /// Waits until the process has exited.
    ///
    /// - Throws: `Failure` if the exit status differs from `status`.
    @discardableResult
    func end(_ status: Int32) async throws -> (output: String, errors: String) {
        try await eventually { !self.process.isRunning }
        guard process.terminationStatus == status else {
            throw Failure(description: "status \(process.terminationStatus): \(output)\(errors)")
        }
        return (output, errors)
    }

    deinit {
        if process.isRunning { kill(process.processIdentifier, SIGKILL) }
    }
}
