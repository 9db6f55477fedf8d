import ApusPrimitives
import ServiceLifecycle
import TestSupport
import Testing

@testable import ApusApp

/// An application that runs in this process as its `run` command would, with a data directory that cannot be created.
final class Replica: Sendable {
    let app: AppAssembly
    let log: Locked<[String]>
    private let group: ServiceGroup
    private let running: Task<Void, any Error>

    static func start(
        _ type: any App.Type, _ url: String, running names: [String] = [], with variables: [String: String] = [:]
    )
        async throws -> Replica
    {
        let log = Locked<[String]>([])
        let chosen = type.components.filter { names.isEmpty || names.contains($0.name) }
        let all = variables.merging(["DATABASE_URL": url, "APUS_DATA": "/dev/null/data"]) { given, _ in given }
        var settings = try AppEnvironment(of: type.name, all).runtime(for: chosen.map { $0.name })
        // Like a process, it has a budget of its own.
        settings.data.maxConnections = 6
        let logger = Logger(label: "test") { _ in LogRecorder(log) }
        let app = try await AppAssembly(type, running: chosen, settings: settings, login: type.login, logger: logger)
        let group = ServiceGroup(services: app.services, logger: logger)
        let replica = Replica(app, log, group, Task { try await group.run() })
        try await Deadline.within(.seconds(60)) { try await app.runtime.waitUntilReady() }
        return replica
    }

    private init(_ app: AppAssembly, _ log: Locked<[String]>, _ group: ServiceGroup, _ running: Task<Void, any Error>) {
        self.app = app
        self.log = log
        self.group = group
        self.running = running
    }

    deinit { running.cancel() }

    subscript(component: String) -> ComponentContext { app.contexts.first { $0.instance.component == component }! }

    func stop() async throws {
        await group.triggerGracefulShutdown()
        try await running.value
        await app.runtime.close()
    }
}

/// An application with a saga that calls a peer, a setting, and an event.
struct Hotel: App {
    static let components: [any Component.Type] = [Rooms.self, Reception.self, Laundry.self]
    static let left = Event<String>("left")

    struct Rooms: Journaling {
        static let hold = StepMethod<String>("Rooms.Hold")

        static func build(_ app: ComponentContext) {
            app.serve(hold) {
                try $1.note($0)
            } undo: { _, _ in
            }
        }
    }

    struct Reception: Journaling {
        static let price = Setting("price", default: 1)

        static func stay(at rooms: Peer) -> Saga<String> {
            Saga("stay", steps: [.call(rooms, Rooms.hold) { $0 }])
        }

        static func build(_ app: ComponentContext) {
            _ = app.setting(price)
            _ = app.saga(stay(at: app.peer(Rooms.self)))
        }
    }

    struct Laundry: Journaling {
        static let subscriptions: [any AnyEvent] = [left]

        static func build(_ app: ComponentContext) {
            app.onMessage(left) { guest, _ in
                if guest == "poison" { throw PoisonMessage("no such guest") }
                try await app.database.transaction { try $0.note(guest) }
            }
        }
    }
}

extension ComponentContext {
    func journal() async throws -> [String] {
        try await database.query("SELECT entry FROM journal ORDER BY entry").map { try $0.decode(at: 0) }
    }

    /// Stores a saga of `Hotel.Reception` without waking any coordinator.
    func enqueueStay(_ id: String, claimedBy owner: String? = nil, until due: Int64? = nil) async throws {
        let coordinator = try #require(parts.coordinator)
        let saga = Hotel.Reception.stay(at: Peer("rooms", key: nil, from: environment))
        let time = due ?? SagaCoordinator.systemMilliseconds()
        try await database.transaction { sql in
            try coordinator.enqueue(saga, id: id, state: id, in: sql)
            try sql.execute("UPDATE apus_sagas SET owner = \(owner), due_at_ms = \(time) WHERE id = \(id)")
        }
    }
}
