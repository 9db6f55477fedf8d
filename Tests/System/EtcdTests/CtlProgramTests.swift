import Foundation
import TestSupport
import TestTiers
import Testing

/// Tests the programs that `apus ctl lock` and `apus ctl watch` run.
@Suite(.tags(.system)) struct CtlProgramTests {
    /// A script that prints the signals it receives, and exits when its file has been removed.
    private static let job = """
        import os, signal, sys, time
        for number in signal.SIGINT, signal.SIGTERM:
            signal.signal(number, lambda number, _: os.write(1, b"signal %d" % number))
        open(sys.argv[1], "w").close()
        os.write(1, f"{os.getpid()} {os.environ['ETCD_LOCK_KEY'].split('/')[1]} started".encode())
        while os.path.exists(sys.argv[1]):
            time.sleep(0.02)
        sys.exit(7)
        """

    private let server: EtcdServer
    private let folder: TemporaryDirectory
    private let ctl: [String]

    init() async throws {
        server = try await EtcdServer(.etcd())
        folder = try TemporaryDirectory()
        ctl = ["--default-signal", try BuiltProgram.url("apus").path, "ctl", "--endpoints=\(server.endpointList)"]
    }

    @Test(arguments: [SIGINT, SIGTERM])
    func `an interrupted program keeps the lock until it has ended`(signal: Int32) async throws {
        let holder = try await startJob()
        // A terminal sends SIGINT to the whole group.
        kill(signal == SIGINT ? -holder.id : holder.id, signal)
        try await holder.wait(for: "signal \(signal)")
        #expect(try await run("get", "--prefix", "job/").hasPrefix("job/"))
        try FileManager.default.removeItem(atPath: folder.file("running"))
        #expect(try await holder.end(0) == 7)
        #expect(try await run("get", "--prefix", "job/").isEmpty)
    }

    @Test(arguments: [true, false])
    func `a program does not outlive its lock`(isRevoked: Bool) async throws {
        let holder = try await startJob()
        let words = holder.output.split(separator: " ").map(String.init)
        if isRevoked { try await run("lease", "revoke", words[1]) }
        #expect(try await holder.end(isRevoked ? 0 : SIGKILL) != 0)
        try await eventually { !FileManager.default.fileExists(atPath: "/proc/\(words[0])/exe") }
    }

    @Test func `a program under a lock inherits nohup`() async throws {
        let words =
            ["--ignore-signal=HUP"] + ctl.dropFirst() + ["lock", "job", "--", "sh", "-c", "kill -HUP 0; echo on"]
        #expect(try await ForeignProgram(words).run() == "on\n")
    }

    @Test(arguments: [["lock", "job"], ["watch", "--rev=1", "key"]])
    func `a program starts with no signal blocked`(command: [String]) async throws {
        try await run("put", "key", "1")
        let program = try BackgroundProgram(ctl + command + ["--", "grep", "SigBlk", "/proc/self/status"])
        try await program.wait(for: "SigBlk")
        #expect(program.output.contains("SigBlk:\t0000000000000000"))
    }

    @Test func `a program that cannot start is not a usage error`() async throws {
        // Quoted, this is too long for an environment variable.
        try await ForeignProgram(ctl + ["put", "key"]).run(input: String(repeating: "\u{1}", count: 600_000))
        let (status, output) = try await ForeignProgram(ctl + ["watch", "--rev=1", "key", "--", "false"]).outcome()
        #expect(status == 1)
        #expect(String(output.suffix(200)).contains("cannot start"))
    }

    private func startJob() async throws -> BackgroundProgram {
        let holder = try BackgroundProgram(
            ctl + ["lock", "job", "--", "python3", "-c", Self.job, folder.file("running")])
        try await holder.wait(for: "started")
        return holder
    }

    @discardableResult
    private func run(_ words: String...) async throws -> String { try await ForeignProgram(ctl + words).run() }
}
