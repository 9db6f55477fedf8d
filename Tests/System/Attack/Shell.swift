import Foundation

/// Runs external programs.
enum Shell {
    struct Failure: Error, CustomStringConvertible {
        let description: String
    }

    /// Runs a command and waits for it; returns what it printed.
    ///
    /// - Throws: `Failure` with the output if the exit status is not 0.
    @discardableResult
    static func run(_ command: String...) throws -> String {
        let process = try start(command, output: nil)
        let pipe = process.standardOutput as? Pipe
        let output = pipe?.fileHandleForReading.readDataToEndOfFile() ?? Data()
        process.waitUntilExit()
        let text = String(decoding: output, as: UTF8.self)
        guard process.terminationStatus == 0 else {
            throw Failure(description: "\(command.joined(separator: " ")): \(text)")
        }
        return text
    }

    /// Starts a command without waiting for it.
    ///
    /// - Parameter output: the file to which the output is appended, or nil for a pipe.
    static func start(_ command: [String], output: URL?) throws -> Process {
        let process = Process()
        process.executableURL = URL(filePath: "/usr/bin/env")
        process.arguments = command
        process.standardInput = FileHandle.nullDevice
        if let output {
            if !FileManager.default.fileExists(atPath: output.path) { try Data().write(to: output) }
            let handle = try FileHandle(forWritingTo: output)
            try handle.seekToEnd()
            process.standardOutput = handle
            process.standardError = handle
        } else {
            let pipe = Pipe()
            process.standardOutput = pipe
            process.standardError = pipe
        }
        try process.run()
        return process
    }
}
