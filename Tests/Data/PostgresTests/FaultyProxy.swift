import Foundation
import TestSupport

/// Runs `faulty_proxy.py`, which describes the faults.
struct FaultyProxy {
    /// The fault begins when a client sends this text, unless the test has chosen another.
    static let trigger = "the fault begins here"

    private let program: BackgroundProgram
    private let port: Substring

    init(before port: Int, fault: String, at word: String = trigger, seed: UInt64 = 0) async throws {
        let script = ForeignProgram.tests.appending(path: "Data/PostgresTests/faulty_proxy.py").path
        program = try BackgroundProgram(["python3", script, "\(port)", fault, word, "\(seed)"])
        try await program.wait(for: "is the port")
        self.port = program.output.prefix { $0.isNumber }
    }

    func url(_ database: String = "postgres") -> String { "postgres://postgres@127.0.0.1:\(port)/\(database)" }

    func waitUntilFrozen() async throws { try await program.wait(for: "frozen") }
    func freeze() { kill(program.id, SIGSTOP) }
    func thaw() { kill(program.id, SIGCONT) }
    /// A test defers this, which also keeps the proxy alive until then.
    func stop() { kill(program.id, SIGKILL) }
}
