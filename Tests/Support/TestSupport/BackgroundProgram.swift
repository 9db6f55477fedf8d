import Foundation

/// A program that runs beside a test, and is killed with this value.
public final class BackgroundProgram: Sendable {
    private let process: Process
    private let folder: TemporaryDirectory

    /// - Parameter words: as for `ForeignProgram`.
    public init(_ words: [String]) throws {
        (process, folder) = (ForeignProgram(words, in: URL(filePath: "/")).process(), try TemporaryDirectory())
        try Data().write(to: folder.url.appending(path: "output"))
        let output = FileHandle(forWritingAtPath: folder.file("output"))
        (process.standardInput, process.standardOutput, process.standardError) = (FileHandle.nullDevice, output, output)
        try process.start()
    }

    deinit { if isRunning { kill(id, SIGKILL) } }

    public var id: Int32 { process.processIdentifier }
    public var isRunning: Bool { process.isRunning }

    /// Its output so far, including standard error.
    public var output: String {
        String(decoding: FileManager.default.contents(atPath: folder.file("output")) ?? Data(), as: UTF8.self)
    }

    /// - Throws: `ForeignProgram.Failed` when it ends without having written `text`.
    public func wait(for text: String) async throws {
        try await eventually { !isRunning || output.range(of: text) != nil }
        guard output.contains(text) else {
            throw ForeignProgram.Failed(description: "ended without '\(text)': \(output)")
        }
    }

    /// - Returns: its exit status.
    @discardableResult
    public func end(_ signal: Int32 = 15) async throws -> Int32 {
        if isRunning { kill(id, signal) }
        try await eventually { !isRunning }
        return process.terminationStatus
    }
}
