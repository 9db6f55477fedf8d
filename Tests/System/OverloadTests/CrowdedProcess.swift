import ApusPrimitives
import Foundation
import TestSupport

/// The built `crowded` program with its default settings, under a memory cap and beside a second user.
final class CrowdedProcess: Sendable {
    static let maxResidentBytes = 512 << 20
    private static let components = ["streams", "connections", "sizes"]
    /// A bound for the loops that run beside the body of a test, which ends them much earlier.
    private static let maxDuration: Duration = .seconds(3_600)

    let port: Int
    let program: BackgroundProgram
    /// The number of times that the second user has written and read a note in every component.
    var completedRounds: Int { rounds.withLock { $0 } }
    private let words: [String]
    private let rounds = Locked(0)

    private init(words: [String], port: Int, maxFiles: Int?) throws {
        self.words = words
        self.port = port
        let limit = maxFiles.map { ["sh", "-c", #"ulimit -n \#($0) && exec "$@""#, "sh"] } ?? []
        program = try BackgroundProgram(limit + ["env"] + words + ["run"])
    }

    /// Starts the program, and runs `body` while a second user writes and reads notes in every component.
    ///
    /// - Parameters:
    ///   - maxFiles: the soft and the hard limit on open files.
    ///   - variables: further environment variables.
    ///   - onPostgres: whether to use a new PostgreSQL database. The test then needs the tag `system` or `engines`.
    ///   - directory: holds the data, for a test that starts the program twice.
    ///   - hasSecondUser: false runs only `body`, without the memory cap, for a test that counts the work of its requests.
    /// - Throws: an error with the end of the program's log if `body` throws, if a request of the second user fails, or
    ///   if the program ends or its resident memory passes the cap.
    static func run(
        maxFiles: Int? = nil, variables: [String: String] = [:], onPostgres: Bool = false,
        in directory: TemporaryDirectory? = nil, hasSecondUser: Bool = true,
        _ body: @escaping @Sendable (CrowdedProcess) async throws -> Void
    ) async throws {
        let directory = try directory ?? TemporaryDirectory()
        defer { withExtendedLifetime(directory) {} }
        let port = try await freePorts(1)[0]
        var environment = ["APUS_DATA": directory.file("data"), "PORT": "\(port)"]
        if onPostgres { environment["DATABASE_URL"] = try await PostgresServer.shared.newDatabase() }
        environment.merge(variables) { _, given in given }
        let words = try ["-i"] + environment.map { "\($0)=\($1)" } + [BuiltProgram.url("crowded").path]
        let process = try CrowdedProcess(words: words, port: port, maxFiles: maxFiles)
        do {
            try await process.program.wait(for: "is ready at")
            if hasSecondUser { try await process.supervise(body) } else { try await body(process) }
        } catch {
            try await process.program.end(SIGKILL)
            throw ForeignProgram.Failed(description: "\(error)\n\(process.program.output.suffix(4_000))")
        }
        try await process.program.end(SIGKILL)
    }

    var anonymous: CrowdedClient { CrowdedClient(port: port) }

    /// Returns a client with a token. Each call starts a process, so share a client between connections.
    func client(_ user: String) async throws -> CrowdedClient {
        CrowdedClient(port: port, token: try await command("token", user).run().trimmingCharacters(in: .newlines))
    }

    /// Returns a command of the program, with the variables of the running process.
    func command(_ arguments: String...) -> ForeignProgram {
        ForeignProgram(["timeout", "60", "env"] + words + arguments)
    }

    /// The memory that the process has now.
    var residentBytes: Int { get throws { try bytes("VmRSS:") } }

    /// The most memory that the process has ever had.
    var peakResidentBytes: Int { get throws { try bytes("VmHWM:") } }

    private func bytes(_ field: String) throws -> Int {
        let status = (try? String(contentsOfFile: "/proc/\(program.id)/status", encoding: .utf8)) ?? ""
        let line = status.split(separator: "\n").first { $0.hasPrefix(field) }
        guard let kibibytes = line.flatMap({ Int($0.filter(\.isNumber)) }) else {
            throw ForeignProgram.Failed(description: "the program has ended")
        }
        return kibibytes << 10
    }

    private func supervise(_ body: @escaping @Sendable (CrowdedProcess) async throws -> Void) async throws {
        let secondUser = try await client("second-user")
        try await withThrowingTaskGroup(of: Void.self) { tasks in
            tasks.addTask {
                try await eventually(within: Self.maxDuration) {
                    try self.enforceCap()
                    return false
                }
            }
            tasks.addTask {
                try await eventually(within: Self.maxDuration) {
                    try await self.visitComponents(as: secondUser)
                    return false
                }
            }
            tasks.addTask {
                try await eventually { self.completedRounds > 0 }
                try await body(self)
                // The round that was under way must succeed too.
                let before = self.completedRounds
                try await eventually { self.completedRounds > before }
                try self.enforceCap()
            }
            defer { tasks.cancelAll() }
            try await tasks.next()
        }
    }

    /// A control group would need root, and a limit on the address space would count the stacks of idle threads. The
    /// kernel records the peak, so none is missed between two polls.
    private func enforceCap() throws {
        let peak = try peakResidentBytes
        guard peak > Self.maxResidentBytes else { return }
        kill(program.id, SIGKILL)
        throw ForeignProgram.Failed(description: "the program passed the memory cap, with \(peak >> 20) MiB")
    }

    private func visitComponents(as user: CrowdedClient) async throws {
        let id = UUID().uuidString
        for component in Self.components {
            let path = "/\(component)/notes/\(id)"
            let written = try await user.send("PUT \(path)", body: #"{"body":"\#(id)"}"#)
            guard written.status == 200 else {
                throw ForeignProgram.Failed(description: "the second user's PUT \(path) got \(written)")
            }
            let read = try await user.send("GET \(path)")
            guard read.bodyText == #"["\#(id)"]"# else {
                throw ForeignProgram.Failed(description: "the second user's GET \(path) got \(read)")
            }
        }
        rounds.withLock { $0 += 1 }
    }
}
