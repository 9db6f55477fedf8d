import ApusPrimitives
public import Foundation

/// Another program that a test runs: a client or a server in another language, or a tool.
public struct ForeignProgram: Sendable {
    public struct Failed: Error, CustomStringConvertible {
        public let description: String

        public init(description: String) { self.description = description }
    }

    /// The directory `Tests`, which has our programs in other languages.
    public static let tests = URL(filePath: #filePath).deletingLastPathComponent().deletingLastPathComponent()
        .deletingLastPathComponent()

    /// The root of the repository.
    public static let repository = tests.deletingLastPathComponent()

    private let words: [String]
    private let folder: URL?

    /// - Parameters:
    ///   - words: the program, by its path or as it is found on the path, and its arguments.
    ///   - folder: the working directory; nil for that of the test.
    public init(_ words: [String], in folder: URL? = nil) {
        (self.words, self.folder) = (words, folder)
    }

    /// A script in a `folder` below `Tests`, with the `packages` that scripts/prepare keeps apart under that name.
    public static func python(_ script: String, _ arguments: [String], packages: String, in folder: String)
        -> ForeignProgram
    {
        let variables = ["PYTHONPATH=\(pythonPackages(packages))", "no_proxy=*", "NO_PROXY=*"]
        return ForeignProgram(
            variables + ["timeout", "600", "python3", "-B", script] + arguments, in: tests.appending(path: folder))
    }

    /// Returns the directory in which scripts/prepare keeps the Python packages of that name.
    public static func pythonPackages(_ name: String) -> String {
        let environment = ProcessInfo.processInfo.environment
        return (environment["XDG_CACHE_HOME"] ?? "\(environment["HOME"] ?? "")/.cache") + "/apus/python/\(name)"
    }

    /// Builds a Go program, into a directory that is reused.
    ///
    /// - Parameters:
    ///   - folder: the source directory, relative to `Tests`.
    ///   - environment: such as "GOFLAGS=".
    /// - Returns: its path.
    public static func go(_ folder: String, environment: [String]) throws -> String {
        let name = folder.replacing("/", with: "-")
        let output = FileManager.default.temporaryDirectory.appending(path: "apus-\(name)-\(getuid())")
        try FileManager.default.createDirectory(at: output, withIntermediateDirectories: true)
        let program = output.appending(path: "program").path
        let words = environment + ["timeout", "300", "go", "build", "-o", program, "."]
        let build = ForeignProgram(words, in: tests.appending(path: folder))
        let process = build.process()
        try process.start()
        process.waitUntilExit()
        guard process.terminationStatus == 0 else { throw Failed(description: "go build of Tests/\(folder) failed") }
        return program
    }

    func process() -> Process {
        let process = Process()
        process.executableURL = URL(filePath: "/usr/bin/env")
        process.arguments = words
        if let folder { process.currentDirectoryURL = folder }
        return process
    }

    /// Runs it to its end.
    ///
    /// - Returns: its output, including standard error.
    /// - Throws: `Failed` with the output if the exit status is not 0.
    @discardableResult
    public func run(input: String = "") async throws -> String {
        let (status, text) = try await outcome(input: input)
        guard status == 0 else {
            throw Failed(description: "\(words.joined(separator: " ")) ended with \(status):\n\(text)")
        }
        return text
    }

    /// As `run`, whatever its status.
    public func outcome(input: String = "") async throws -> (status: Int32, output: String) {
        // Unlike pipes, files hold any amount of output without a reader.
        let files = try TemporaryDirectory()
        try Data(input.utf8).write(to: files.url.appending(path: "input"))
        try Data().write(to: files.url.appending(path: "output"))
        let process = process()
        let input = FileHandle(forReadingAtPath: files.file("input"))
        let output = FileHandle(forWritingAtPath: files.file("output"))
        // Foundation keeps them open for ever, and with about 1,350 open files it can crash when it starts a process.
        defer { for file in [input, output] { try? file?.close() } }
        process.standardInput = input
        process.standardOutput = output
        process.standardError = output
        try await withCheckedThrowingContinuation { (continuation: CheckedContinuation<Void, any Error>) in
            process.terminationHandler = { _ in continuation.resume() }
            do { try process.start() } catch { continuation.resume(throwing: error) }
        }
        // The output may not be valid text.
        let bytes = try Data(contentsOf: files.url.appending(path: "output"))
        return (process.terminationStatus, String(decoding: bytes, as: UTF8.self))
    }

    /// Runs `body` beside it. It must end when its input does.
    ///
    /// - Parameter count: the number of ports that the program prints in its first line.
    public func serving(ports count: Int = 1, _ body: (_ ports: [Int]) async throws -> Void) async throws {
        let (process, input, output) = (process(), Pipe(), Pipe())
        process.standardInput = input
        process.standardOutput = output
        try process.start()
        defer { try? input.fileHandleForWriting.close() }
        let text = Locked("")
        output.fileHandleForReading.readabilityHandler = { handle in
            let data = handle.availableData
            if data.isEmpty { handle.readabilityHandler = nil }
            text.withLock { $0 += String(decoding: data, as: UTF8.self) }
        }
        try await eventually { text.withLock { $0.contains("\n") } }
        let ports = text.withLock { $0 }.split(whereSeparator: \.isWhitespace).compactMap { Int($0) }
        guard ports.count == count else { throw Failed(description: "no \(count) ports in \(text.withLock { $0 })") }
        try await body(ports)
    }
}
