import ApusPrimitives
import Foundation
import ServiceLifecycle
import TestSupport
import TestTiers
import Testing

@testable import ApusApp
@testable import ApusRPC

/// Work that really traps, in processes that are started again until all of it has ended or is parked.
@Suite(.tags(.heavy), .serialized, .timeLimit(.minutes(5))) struct TrapTests {
    @Test func `a step that traps is parked after three crashes, and one beside it is not`() async throws {
        try await check(["slow", "write"])
    }

    @Test func `an event that traps is a dead letter after three crashes, and one beside it is not`() async throws {
        try await check(["event-slow", "event-write"])
    }

    @Test(.tags(.system)) func `crashes are counted on PostgreSQL while the trapped transaction has the turn`()
        async throws
    {
        try await check(["slow", "write"], variables: ["DATABASE_URL": PostgresServer.shared.newDatabase()])
    }

    @Test(.tags(.prove)) func `an event that traps is a dead letter on RabbitMQ`() async throws {
        try await check(["event-slow", "event-task"], variables: ["BROKER_URL": RabbitServer.shared().url])
    }

    @Test func `work is not parked however often its process is killed`() async throws {
        let directory = try TemporaryDirectory()
        var launch = Launch(directory: directory.path, inputs: ["kill"], variables: [:])
        launch.kills = true
        for _ in 0..<3 { #expect(try await launch.run() == .signal(SIGKILL)) }
        launch.kills = false
        #expect(try await launch.runUntilSettled() == 0)
        #expect(try launch.states() == ["succeeded"])
    }

    @Test(.tags(.prove), arguments: [false, true], [false, true])
    func `all kinds of work are parked side by side, and a retry gives three new chances`(
        onServers: Bool, isPartitioned: Bool
    ) async throws {
        var variables = isPartitioned ? ["PARTITIONED": "1"] : [:]
        if onServers {
            variables["DATABASE_URL"] = try await PostgresServer.shared.newDatabase()
            variables["BROKER_URL"] = try await RabbitServer.shared().url
        }
        let innocent = ["slow", "event-slow", "fine1", "fine2", "event-fine"]
        let poisonous = ["task", "write", "batch", "call", "undo", "recurse", "remote", "event-task", "event-write"]
        try await check(
            innocent + poisonous + (isPartitioned ? [] : ["workflow"]), variables: variables, retries: true)
    }

    private func check(_ inputs: [String], variables: [String: String] = [:], retries: Bool = false) async throws {
        let directory = try TemporaryDirectory()
        var launch = Launch(directory: directory.path, inputs: inputs, variables: variables)
        let poisonous = inputs.filter(Launch.isPoisonous)
        let crashes = try await launch.runUntilSettled()
        // A crash in a batch may count for two inputs, and another crash may swallow the verdict of a peer.
        let tolerance = poisonous.count > 1 ? 5 : 0
        #expect(abs(crashes - 3 * poisonous.count) <= tolerance, "\(crashes) crashes")
        for (input, state) in zip(inputs, try launch.states()) {
            guard poisonous.contains(input) else {
                #expect(state == "succeeded", "\(input)")
                continue
            }
            #expect(state.contains("parked after 3 crashes"), "\(input)")
            #expect(state.contains(input == "recurse" ? "SIGSEGV" : "Fatal error: bad input \(input)"))
        }
        guard retries else { return }
        #expect(try await launch.runUntilSettled() == 0, "a restart leaves it parked")
        for input in poisonous.filter({ $0 == "task" || $0 == "workflow" }) + ["event-task"] {
            launch.retried = input
            #expect(try await launch.run() != Launch.settled)
            launch.retried = nil
            // A replay takes both dead letters. The copy of a parked event may crash a process that has not parked it.
            let further = try await launch.runUntilSettled()
            #expect((input == "event-task" ? 3...9 : 2...2).contains(further), "\(input): \(further) crashes")
        }
    }
}

/// One run of the application in a process of its own.
private struct Launch: Codable, Sendable {
    static let settled = ExitStatus.exitCode(3)
    static let current = Locked<Launch?>(nil)
    static let othersAreParked = Signal<Void>()

    let directory: String
    let inputs: [String]
    let variables: [String: String]
    var topic = "jobs-\(UInt32.random(in: 0 ... .max))"
    var kills = false
    var retried: String?

    static func isPoisonous(_ input: String) -> Bool { !["slow", "fine", "kill"].contains { input.contains($0) } }

    func run() async throws -> ExitStatus? {
        await #expect(processExitsWith: .failure) { [launch = self as Launch] in try await launch.main() }?.exitStatus
    }

    /// Returns the number of crashes.
    func runUntilSettled() async throws -> Int {
        for crashes in 0...(4 * inputs.count) {
            let status = try await run()
            if status == Self.settled { return crashes }
            try #require([.signal(SIGILL), .signal(SIGTRAP), .signal(SIGSEGV)].contains(status), "\(failure)")
        }
        return .max
    }

    private var failure: String { (try? String(contentsOfFile: directory + "/failure", encoding: .utf8)) ?? "" }

    func states() throws -> [String] {
        try JSONDecoder().decode([String].self, from: Data(contentsOf: URL(filePath: directory + "/states")))
    }

    private func main() async throws {
        Self.current.withLock { $0 = self }
        do {
            let all = variables.merging(["APUS_DATA": directory + "/data"]) { $1 }
            var settings = try AppEnvironment(of: Factory.name, all).runtime(for: [Jobs.name])
            settings.host.port = 0
            // The calls of this test need the private port.
            settings.usesCluster = true
            // Under the same name, the next run need not wait for the claims of this one to expire.
            settings.instances = [ComponentInstance(Jobs.name)]
            let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
            let app = try await AppAssembly(Factory.self, running: [Jobs.self], settings: settings, logger: logger)
            Task { try await ServiceGroup(services: app.services, logger: logger).run() }
            try await app.runtime.waitUntilReady()
            try await settle(in: app.runtime, broker: app.runtime.broker(of: settings.instances[0]))
            _exit(3)
        } catch {
            try "\(error)".write(toFile: directory + "/failure", atomically: false, encoding: .utf8)
            _exit(1)
        }
    }

    private func settle(in runtime: AppRuntime, broker: any MessageBroker) async throws {
        let group = EventSubscription(of: Jobs.name, to: topic).group
        func call(_ method: RPCMethod<Job, String>, _ input: String) async throws -> String {
            try await PartitionRoute.$current.withValue(.key(input)) {
                try await runtime.client.call(method, Job(partitionKey: input), of: Jobs.name, by: .frames)
            }
        }
        func states(of inputs: [String]) async throws -> [String] {
            var states: [String] = []
            try await eventually {
                let letters = (try? await broker.peek(try #require(group.deadLetters), limit: 20)) ?? []
                states = []
                for input in inputs {
                    let letter = letters.first { $0.message.text.contains("\"\(input)\"") }
                    let state = try await call(Jobs.state, input)
                    states.append(letter?.message.headers[Message.reasonHeader] ?? state)
                }
                // The outbox may have published an event again after a crash.
                let lag = (try? await broker.status(of: group).lag) ?? 0
                return !states.contains("") && (inputs != self.inputs || lag == 0)
            }
            return states
        }
        for input in inputs { _ = try await call(Jobs.start, input) }
        if let retried {
            if retried.hasPrefix("event") {
                // Until both are back, or a crash could separate a publish from its acknowledgement.
                Jobs.isPaused.withLock { $0 = true }
                try await broker.replayDeadLetters(of: group)
                try await eventually { try await broker.status(of: group).deadLetters == 0 }
                Jobs.isPaused.withLock { $0 = false }
            } else {
                _ = try await call(Jobs.retry, retried)
            }
        }
        _ = try await states(of: inputs.filter(Self.isPoisonous))
        Self.othersAreParked.send()
        try await JSONEncoder().encode(states(of: inputs)).write(to: URL(filePath: directory + "/states"))
    }
}

private struct Job: Codable, PartitionKeyed {
    let partitionKey: String

    func trap(ifIs input: String) {
        // Safe: the trap is what is tested.
        if partitionKey == input { fatalError("bad input \(input)") }
    }

    func run() async throws {
        if partitionKey.hasSuffix("slow") { try await Launch.othersAreParked.value }
        if Launch.current.withLock({ $0?.kills }) == true { kill(getpid(), SIGKILL) }
        if partitionKey == "recurse" { _ = depth(from: 0) }
        trap(ifIs: "task")
        trap(ifIs: "event-task")
    }

    private func depth(from start: Int) -> Int { start == .max ? 0 : depth(from: start + 1) + 1 }
}

extension ComponentEnvironment {
    fileprivate var overSockets: ComponentEnvironment {
        var settings = ServiceClientSettings()
        settings.callsInProcess = false
        settings.installationSecret = (transport as? ServiceClient)?.settings.installationSecret
        var environment = self
        environment.transport = (transport as? ServiceClient).map {
            ServiceClient(directory: $0.directory, settings: settings, logger: logger)
        }
        return environment
    }
}

private enum Factory: App {
    static let components: [any Component.Type] = [Jobs.self]
}

private enum Jobs: Component {
    static let start = RPCMethod<Job, String>("Jobs.Start")
    /// Empty while the work goes on.
    static let state = RPCMethod<Job, String>("Jobs.State")
    static let retry = RPCMethod<Job, String>("Jobs.Retry")
    static let weigh = RPCMethod<Job, Int>("Jobs.Weigh", .safe)
    static let remote = StepMethod<Job>("Jobs.Remote")
    static let isPaused = Locked(false)

    static var event: Event<Job> { Event(Launch.current.withLock { $0?.topic } ?? "jobs") }
    static var subscriptions: [any AnyEvent] { [event] }
    static var partitionKey: PartitionKey? {
        Launch.current.withLock { $0?.variables["PARTITIONED"] }.map { _ in .input(tables: ["jobs": "id"]) }
    }
    static var migrations: [SQLMigration] {
        [SQLMigration("1", statements: ["CREATE TABLE jobs (id TEXT NOT NULL PRIMARY KEY, state TEXT NOT NULL)"])]
            + (partitionKey == nil ? WorkflowWorker.migrations : [])
    }

    static func build(_ app: ComponentContext) throws {
        let saga = saga(in: app)
        let workflow = Workflow<Job, Void>("flow") { job, step in
            try await step("compute") { job.trap(ifIs: "workflow") }
        }
        let worker = try WorkflowWorker(database: app.database, owner: "test", logger: app.logger)
        if partitionKey == nil {
            worker.register(workflow)
            app.run([worker])
        }
        app.onMessage(event) { job, _ in
            // A copy that the outbox publishes after the event was parked would count as a replay.
            try await eventually { try await Outbox.count(in: app.database) == 0 && !isPaused.withLock { $0 } }
            try await job.run()
            try await app.database.transaction { sql in
                job.trap(ifIs: "event-write")
                try sql.execute("UPDATE jobs SET state = 'succeeded' WHERE id = \(job.partitionKey)")
            }
        }
        app.serve(start) { job in
            let id = job.partitionKey
            if id == "workflow" {
                _ = try await worker.start(workflow, id: id, input: job)
            } else if id.hasPrefix("event") {
                try await app.database.transaction { sql in
                    let count = try sql.execute(
                        "INSERT INTO jobs (id, state) VALUES (\(id), '') ON CONFLICT DO NOTHING")
                    // Twice, as an outbox publishes it after a crash.
                    let message = Message(key: id, body: try JSONCoding.encode(job))
                    if count == 1 { try Outbox.add(each: [message, message], to: event.name, in: sql) }
                }
            } else {
                try await saga.start(id: id, job)
            }
            return ""
        }
        app.serve(state) { job in
            let id = job.partitionKey
            if id == "workflow" { return try await worker.status(of: id)?.error ?? "" }
            if id.hasPrefix("event") {
                return try await app.database.query("SELECT state FROM jobs WHERE id = \(id)")[0].decode(at: 0)
            }
            let status = try await saga.coordinator.status(of: saga.storedID(of: id))
            return status?.phase == .succeeded ? "succeeded" : status?.phase == .stuck ? status?.error ?? "" : ""
        }
        app.serve(retry) { job in
            let id = job.partitionKey
            let engine: any RunEngine = id == "workflow" ? worker : saga.coordinator
            let run = RunReference(
                type: id == "workflow" ? .workflow : .saga, id: id == "workflow" ? id : try await saga.storedID(of: id))
            try await engine.perform(
                RunRequest(requestID: "1", run: run, action: RunAction(.retry), payload: "", by: "ada", reason: "fixed")
            )
            return ""
        }
    }

    private static func saga(in app: ComponentContext) -> SagaHandle<Job> {
        let writes = SagaWrites<Job> { jobs, _ in for job in jobs { job.trap(ifIs: "batch") } }
        let batch = app.database.batched { (jobs: [Job], _) in jobs.map { $0.trap(ifIs: "call") } }
        let scale = RPCService("Jobs") { service in
            service.on(batch: weigh) { calls in
                for call in calls { try await batch(call.input) }
                return calls.map { _ in .success(1) }
            }
        }
        app.serve(remote) { job, _ in
            job.trap(ifIs: "remote")
        } undo: { _, _ in
        }
        // Its calls go through a socket, as those to another process do.
        let peer = Peer(name, key: partitionKey, from: app.environment.overSockets)
        return app.saga(
            "job", of: Job.self,
            steps: [
                .task("compute") { job, _ in
                    try await job.run()
                } undo: { job, _ in
                    job.trap(ifIs: "undo")
                },
                .transaction("write") { job, _ in job.trap(ifIs: "write") },
                .call(peer, remote) { $0 },
                .task("share") { job, context in
                    if job.partitionKey == "undo" { throw SagaAbort("no") }
                    _ = try await scale.call(weigh, job)
                    context.atCommit(writes, job)
                },
            ])
    }
}
