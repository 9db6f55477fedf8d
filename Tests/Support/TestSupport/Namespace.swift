import Foundation

/// A network or a table of mounts of its own, which ends with this value or this process. Needs root.
public final class Namespace: Sendable {
    public enum Kind: String, Sendable {
        case net, mount
    }

    public let process: Int32
    /// Runs the command that follows it inside.
    public let entrance: [String]
    private let life = Pipe()

    public init(_ kinds: Kind...) async throws {
        let flags = kinds.map { "--\($0)" }
        let keeper = ForeignProgram(["unshare"] + flags + ["cat"]).process()
        keeper.standardInput = life
        try keeper.start()
        process = keeper.processIdentifier
        entrance = ["nsenter"] + flags + ["--target", "\(process)"]
        try await eventually {
            guard keeper.isRunning else { throw ForeignProgram.Failed(description: "unshare needs root") }
            return (try? String(contentsOfFile: "/proc/\(process)/comm", encoding: .utf8)) == "cat\n"
        }
    }

    deinit { try? life.fileHandleForWriting.close() }

    @discardableResult
    public func run(_ script: String) async throws -> String {
        try await ForeignProgram(entrance + ["sh", "-ec", script]).run()
    }
}
