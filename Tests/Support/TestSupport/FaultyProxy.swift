import Foundation

/// Runs `faulty_proxy.py`, which describes the faults.
public struct FaultyProxy: Sendable {
    /// The fault begins when a client sends this text, unless the test has chosen another.
    public static let trigger = "the fault begins here"

    private let program: BackgroundProgram
    private let port: Substring

    public init(before port: Int, fault: String, at word: String = trigger, seed: UInt64 = 0) async throws {
        let script = ForeignProgram.tests.appending(path: "Data/PostgresTests/faulty_proxy.py").path
        program = try BackgroundProgram(["python3", script, "\(port)", fault, word, "\(seed)"])
        try await program.wait(for: "is the port")
        self.port = program.output.prefix { $0.isNumber }
    }

    public func url(_ database: String = "postgres") -> String { "postgres://postgres@127.0.0.1:\(port)/\(database)" }

    public func waitUntilFrozen() async throws { try await program.wait(for: "frozen") }
    public func freeze() { kill(program.id, SIGSTOP) }
    public func thaw() { kill(program.id, SIGCONT) }
    /// A test defers this, which also keeps the proxy alive until then.
    public func stop() { kill(program.id, SIGKILL) }
}
