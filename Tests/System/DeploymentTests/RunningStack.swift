import ApusDeployment
import Foundation
import Logging
import ServiceLifecycle
import TestSupport
import Testing

/// A supervisor in this process that runs a stack file, and a client of it.
struct RunningStack {
    static let programs = ForeignProgram.tests.appending(path: "System/DeploymentTests/Programs").path
    static let waitTimeout = Duration.seconds(60)

    let folder: TemporaryDirectory
    let supervisor: LocalSupervisor
    let client: SupervisorClient
    let group: ServiceGroup

    /// Returns a line for `services` that runs `service.py`, by default in two instances.
    static func web(_ mode: String = "threads", replicas: String = "{count: 2, most: 4}") -> String {
        "web: {command: [python3, -S, \(programs)/service.py, \(mode)], replicas: \(replicas), ports: {http: free}, "
            + "ready: {http: /readyz, every: 100ms, timeout: 30s}}"
    }

    static func write(_ services: [String], in folder: TemporaryDirectory) throws -> String {
        try folder.write("services:\n" + services.map { "  \($0)\n" }.joined(), to: "stack.yaml")
    }

    /// Starts the stack, runs `body` and shuts down. Waits for all instances to be ready unless `waits` is false.
    static func run(
        _ services: String..., chaos: Bool = false, data: String = "data", waits: Bool = true,
        body: (RunningStack) async throws -> Void
    ) async throws {
        let folder = try TemporaryDirectory()
        let plans = try StackFile.read(write(services, in: folder), data: folder.file(data))
        let supervisor = try LocalSupervisor(plans, folder: folder.file(data), allowsChaos: chaos)
        let group = ServiceGroup(services: [supervisor], logger: Logger(label: "stack"))
        try await withThrowingTaskGroup(of: Void.self) { tasks in
            tasks.addTask { try await group.run() }
            let client = SupervisorClient(folder: folder.file(data))
            try await eventually { (try? await client.services()) != nil }
            if waits { try await supervisor.waitUntilReady(within: waitTimeout) }
            try await body(RunningStack(folder: folder, supervisor: supervisor, client: client, group: group))
            await group.triggerGracefulShutdown()
            try await tasks.waitForAll()
        }
        withExtendedLifetime(folder) {}
    }

    func instance(_ name: String = "web-1") throws -> DeployedInstance {
        try #require(supervisor.services().flatMap(\.instances).first { $0.name == name })
    }

    func log(_ name: String = "web-1") -> String {
        (try? String(contentsOfFile: supervisor.log(of: name), encoding: .utf8)) ?? ""
    }

    /// Returns the reason why a GET fails, or nil if it succeeds.
    func failure(
        _ path: String, of name: String = "web-1", contains text: String? = nil, within limit: Duration = .seconds(30)
    )
        async throws -> String?
    {
        await Probe.http("http://\(try #require(instance(name).address))\(path)", contains: text).failure(within: limit)
    }
}

extension TemporaryDirectory {
    /// - Returns: the path of the file.
    @discardableResult
    func write(_ text: String, to name: String) throws -> String {
        try text.write(toFile: file(name), atomically: true, encoding: .utf8)
        return file(name)
    }

    func read(_ name: String) -> String { (try? String(contentsOfFile: file(name), encoding: .utf8)) ?? "" }
}

/// Returns a field of `/proc/ID/stat`, numbered as in proc(5), or nil if there is no such process.
func statistic(_ field: Int, of process: Int32) -> String? {
    guard let bytes = try? FileHandle(forReadingAtPath: "/proc/\(process)/stat")?.readToEnd() else { return nil }
    return String(decoding: bytes, as: UTF8.self).split(separator: ")").last.map {
        String($0.split(separator: " ")[field - 3])
    }
}

func isAlive(_ process: Int32) -> Bool { ![nil, "Z"].contains(statistic(3, of: process)) }

func expectFailure(
    _ code: DeploymentError.Code, _ text: String, sourceLocation: SourceLocation = #_sourceLocation,
    _ body: () async throws -> Void
) async {
    do {
        try await body()
        Issue.record("no error, where '\(text)' was expected", sourceLocation: sourceLocation)
    } catch {
        #expect(
            (error as? DeploymentError)?.code == code && "\(error)".contains(text), "\(error)",
            sourceLocation: sourceLocation)
    }
}
