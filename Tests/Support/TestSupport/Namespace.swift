import Foundation

/// A private network or mount namespace, which ends with this value or this process. Needs root.
public final class Namespace: Sendable {
    public enum Kind: String, Sendable {
        case net, mount
    }

    public let process: Int32
    /// The command prefix that runs a program inside the namespace.
    public let entrance: [String]
    private let life = Pipe()

    public init(_ kinds: Kind...) async throws {
        let flags = kinds.map { "--\($0)" }
        let holder = ForeignProgram(["unshare"] + flags + ["cat"]).process()
        holder.standardInput = life
        try holder.start()
        process = holder.processIdentifier
        entrance = ["nsenter"] + flags + ["--target", "\(process)"]
        try await eventually {
            guard holder.isRunning else { throw ForeignProgram.Failed(description: "unshare needs root") }
            return (try? String(contentsOfFile: "/proc/\(process)/comm", encoding: .utf8)) == "cat\n"
        }
    }

    deinit { try? life.fileHandleForWriting.close() }

    @discardableResult
    public func run(_ script: String) async throws -> String {
        try await ForeignProgram(entrance + ["sh", "-ec", script]).run()
    }
}
