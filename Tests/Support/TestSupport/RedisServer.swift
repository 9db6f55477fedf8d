import ApusPrimitives
import Foundation

/// A real Redis on a free port, in its own directory; both end with this value or this process.
public final class RedisServer: Sendable {
    public let port: Int
    public let folder: TemporaryDirectory
    private let arguments: [String]
    private let program = Locked<BackgroundProgram?>(nil)
    private let life = Pipe()

    /// - Parameter settings: lines of `redis.conf`; `{0}` stands for the port, and `{1}` for another free one.
    public init(_ settings: [String] = [], isSentinel: Bool = false) async throws {
        let ports = try await freePorts(2)
        (port, folder) = (ports[0], try TemporaryDirectory())
        let own = ["bind 127.0.0.1", "port {0}", "dir \(folder.path)", "pidfile pid"]
        let usual = isSentinel ? [] : [#"save """#, "enable-debug-command yes", "repl-diskless-sync-delay 0"]
        let text = (own + usual + settings).joined(separator: "\n").replacing("{0}", with: "\(port)").replacing(
            "{1}", with: "\(ports[1])")
        try Data(text.utf8).write(to: folder.url.appending(path: "redis.conf"))
        arguments = ["redis-server", folder.file("redis.conf")] + (isSentinel ? ["--sentinel"] : [])
        let sweep = "exec >/dev/null 2>&1; cat; kill -9 $(cat pid); rm -rf \(folder.path)"
        let sweeper = ForeignProgram(["sh", "-c", sweep], in: folder.url).process()
        sweeper.standardInput = life
        try sweeper.start()
        try await start()
    }

    deinit { try? life.fileHandleForWriting.close() }

    public var url: String { "redis://127.0.0.1:\(port)" }

    /// - Parameter more: further arguments.
    public func start(_ more: [String] = [], waitingFor text: String? = nil) async throws {
        let started = try BackgroundProgram(arguments + more)
        program.withLock { $0 = started }
        try await started.wait(for: text ?? (arguments.last == "--sentinel" ? "Sentinel ID" : "Ready to accept"))
    }

    /// `kill -9`.
    public func kill() async throws {
        try await program.withLock { $0.take() }?.end(SIGKILL)
        try? FileManager.default.removeItem(atPath: folder.file("pid"))
    }

    /// A paused server accepts connections, but never responds.
    public func setPaused(_ isPaused: Bool) {
        if let id = program.withLock({ $0?.id }) { Foundation.kill(id, isPaused ? SIGSTOP : SIGCONT) }
    }

    /// Runs `redis-cli`.
    @discardableResult
    public func cli(_ words: String...) async throws -> String {
        try await ForeignProgram(["redis-cli", "-p", "\(port)"] + words).run().trimmingCharacters(
            in: .whitespacesAndNewlines)
    }
}
