import ApusPrimitives
import AsyncHTTPClient
import Foundation
import TestSupport

/// Runs the real executable with its own data directory. It can be killed and restarted on the same port.
final class LiveShop: Sendable {
    struct Failure: Error, CustomStringConvertible {
        let description: String
    }

    /// The variables of each way to keep the data.
    static let variants: [[String: String]] = [[:], ["SHOP_CARTS": "crdt"]]
    /// The variants for tests that run all of them only in `make prove`.
    static let provedVariants = Array(variants.prefix(Search.count(1, of: variants.count)))

    static let metricsToken = "token-of-the-scraper"

    let data: String
    let port: Int
    private let directory: TemporaryDirectory
    private let arguments: [String]
    let environment: [String: String]
    private let process = Locked<Process?>(nil)
    private let starts = Locked(0)

    /// The arguments and variables are added to those of `shop run`.
    init(arguments: [String] = [], environment: [String: String] = [:]) async throws {
        directory = try TemporaryDirectory()
        data = directory.file("data")
        self.arguments = arguments
        let defaults = ["APUS_SECRET": TestSecret.value, "APUS_METRICS_TOKEN": Self.metricsToken]
        self.environment = environment.merging(defaults) { given, _ in given }
        port = try await freePorts(1)[0]
    }

    var url: String { "http://127.0.0.1:\(port)" }

    /// Starts the process, and does not wait for it.
    func launch() throws {
        let log = directory.file("log")
        if !FileManager.default.fileExists(atPath: log) { try Data().write(to: URL(filePath: log)) }
        try Data().write(to: URL(filePath: directory.file("out")))
        let process = Process()
        process.executableURL = try BuiltProgram.url("shop")
        process.arguments = ["run", "--port", String(port), "--data", data, "--log-level", "error"] + arguments
        process.environment = ProcessInfo.processInfo.environment.merging(environment) { $1 }
        process.standardOutput = FileHandle(forWritingAtPath: directory.file("out"))
        let errors = FileHandle(forWritingAtPath: log)
        try errors?.seekToEnd()
        process.standardError = errors
        process.standardInput = FileHandle.nullDevice
        try process.start()
        self.process.withLock { $0 = process }
        starts.withLock { $0 += 1 }
    }

    /// Starts the process, and waits until it has printed that it is open.
    func start(within limit: Duration = .seconds(60)) async throws {
        try launch()
        do {
            try await eventually(within: limit) {
                guard self.isRunning else { throw Failure(description: "the shop ended: \(self.log)") }
                return self.output.contains("The shop is open at")
            }
        } catch is NeverHeld {
            throw Failure(description: "the shop did not open: \(log)")
        }
    }

    var isRunning: Bool { process.withLock { $0?.isRunning ?? false } }

    func kill() async throws { try await end(SIGKILL) }

    /// Stops the shop with SIGTERM, and returns its exit status.
    @discardableResult
    func stop() async throws -> Int32 { try await end(SIGTERM) }

    @discardableResult
    private func end(_ signal: Int32) async throws -> Int32 {
        guard let process = process.withLock({ $0 }) else { return 0 }
        if process.isRunning { _ = Foundation.kill(process.processIdentifier, signal) }
        try await eventually(within: .seconds(60)) { !process.isRunning }
        return process.terminationStatus
    }

    /// The standard output since the last start.
    var output: String { (try? String(contentsOfFile: directory.file("out"), encoding: .utf8)) ?? "" }

    /// The tail of the standard error since the first start.
    var log: String {
        String(((try? String(contentsOfFile: directory.file("log"), encoding: .utf8)) ?? "").suffix(4000))
    }

    /// The address of each instance, by its identifier, as it was printed.
    var instances: [(id: String, port: Int)] {
        output.split(separator: "\n").compactMap { line in
            let words = line.split(separator: " ")
            guard line.hasPrefix("  "), words.count == 2, words[1].hasPrefix("http://127.0.0.1:"),
                let port = Int(words[1].split(separator: ":").last ?? "")
            else { return nil }
            return (String(words[0]), port)
        }
    }

    var residentBytes: Int { (status("VmRSS") ?? 0) * 1024 }

    var threads: Int { status("Threads") ?? 0 }

    /// The number of open files and sockets.
    var descriptors: Int {
        guard let id = processID else { return 0 }
        return (try? FileManager.default.contentsOfDirectory(atPath: "/proc/\(id)/fd").count) ?? 0
    }

    var processID: Int32? { process.withLock { $0?.processIdentifier } }

    /// A number in `/proc/PID/status`.
    private func status(_ name: String) -> Int? {
        guard let id = processID, let status = try? String(contentsOfFile: "/proc/\(id)/status", encoding: .utf8),
            let line = status.split(separator: "\n").first(where: { $0.hasPrefix(name + ":") })
        else { return nil }
        return line.split(whereSeparator: { $0 == " " || $0 == "\t" }).dropFirst().first.flatMap { Int($0) }
    }

    /// Runs `shop audit` on the data.
    func audit() async throws -> (status: Int32, output: String) { try await command(["audit"]) }

    /// Runs a command on the data.
    func command(_ arguments: [String]) async throws -> (status: Int32, output: String) {
        try await Self.run(
            arguments + ["--data", data], environment: ProcessInfo.processInfo.environment.merging(environment) { $1 })
    }

    static func run(
        _ arguments: [String], environment: [String: String]? = nil
    ) async throws -> (status: Int32, output: String) {
        let directory = try TemporaryDirectory()
        let path = directory.file("out")
        try Data().write(to: URL(filePath: path))
        let process = Process()
        process.executableURL = try BuiltProgram.url("shop")
        process.arguments = arguments
        if let environment { process.environment = environment }
        let output = FileHandle(forWritingAtPath: path)
        process.standardOutput = output
        process.standardError = output
        process.standardInput = FileHandle.nullDevice
        try process.start()
        defer { if process.isRunning { _ = Foundation.kill(process.processIdentifier, SIGKILL) } }
        do {
            try await eventually { !process.isRunning }
        } catch is NeverHeld {
            let text = try String(contentsOfFile: path, encoding: .utf8)
            throw Failure(description: "shop \(arguments.joined(separator: " ")) did not end:\n\(text)")
        }
        return (process.terminationStatus, try String(contentsOfFile: path, encoding: .utf8))
    }

    deinit {
        let last = process.withLock { $0 }
        if let last, last.isRunning { _ = Foundation.kill(last.processIdentifier, SIGKILL) }
    }
}
