import ApusPrimitives
import ArgumentParser
import Foundation
import ServiceLifecycle
import TestSupport
import TestTiers
import Testing

@testable import ApusApp

/// An application whose second version adds a subscriber for the event `subscribedLater`.
private enum Diary {
    struct Entry: Codable {
        let key: String
        let number: Int
    }

    struct State {
        var partitions: [Int: Partition] = [:]
        /// The numbers that were handled, by the component and the key.
        var handled: [[String]: [Int]] = [:]
    }

    static let state: Locked<State> = Locked(State())
    static let subscribed = ApusApp.Event<Entry>("diary.subscribed")
    static let subscribedLater = ApusApp.Event<Entry>("diary.later")
    static let delayed = ApusApp.Event<Entry>("diary.delayed")

    struct Writer: Component {
        static let partitionKey: PartitionKey? = .input(tables: [:])

        static func build(_ app: ComponentContext) {
            app.every(.milliseconds(200), "tick") { [partition = app.partition] in
                guard let partition else { return }
                state.withLock {
                    $0.partitions[partition.number] = partition
                }
            }
        }
    }

    struct Reader: Component {
        static let subscriptions: [any AnyEvent] = [subscribed]
        static func build(_ app: ComponentContext) { record(subscribed, in: app) }
    }

    /// A component that the first version declares, but does not run.
    struct Sleeper: Component {
        static let subscriptions: [any AnyEvent] = [delayed]
        static func build(_ app: ComponentContext) { record(delayed, in: app) }
    }

    struct Latecomer: Component {
        static let subscriptions: [any AnyEvent] = [subscribedLater]
        static func build(_ app: ComponentContext) { record(subscribedLater, in: app) }
    }

    struct First: App {
        static let name: String = "diary"
        static let components: [any Component.Type] = [Writer.self, Reader.self, Sleeper.self]
    }

    struct Second: App {
        static let name: String = "diary"
        static let components: [any Component.Type] = First.components + [Latecomer.self]
    }

    /// One key stays in the first partition, and the other one moves with each resharding.
    static let keys: [String] = [0, 255].compactMap { slot in
        (0...).lazy.map { "key \($0)" }.first { PartitionRoute.slot(of: $0) == slot }
    }

    static func record(_ event: ApusApp.Event<Entry>, in app: ComponentContext) {
        app.onMessage(event) { [name = app.instance.component] entry, _ in
            state.withLock { $0.handled[[name, entry.key], default: []].append(entry.number) }
        }
    }

    static func run(
        _ app: any App.Type, _ components: [any Component.Type], data: DataSettings, broker: String?,
        _ body: () async throws -> Void
    ) async throws {
        state.withLock { $0.partitions = [:] }
        let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
        var settings = RuntimeSettings(instances: components.map { ComponentInstance($0.name) }, data: data)
        settings.broker = broker
        let assembly = try await AppAssembly(app, running: components, settings: settings, logger: logger)
        let services = ServiceGroup(services: assembly.services, logger: logger)
        let running = Task { try await services.run() }
        var failure: (any Error)?
        do { try await body() } catch { failure = error }
        await services.triggerGracefulShutdown()
        _ = await running.result
        await assembly.runtime.close()
        if let failure { throw failure }
    }

    /// Publishes each event for each key. It finds only the partitions whose job has run.
    static func publish(_ number: Int) async throws {
        for key in keys {
            func owner() -> Partition? { state.withLock { Array($0.partitions.values) }.first { $0.serves(key) } }
            try await eventually { owner() != nil }
            let partition = try #require(owner())
            try await partition.withKey(key) {
                try await partition.database(of: Writer.name)?.transaction { sql in
                    for event in [subscribed, subscribedLater, delayed] {
                        try sql.publish(event, Entry(key: key, number: number), key: key)
                    }
                }
            }
        }
    }

    static func expect(_ numbers: [Int], in component: any Component.Type) async throws {
        for key in keys {
            func handled() -> [Int] { state.withLock { $0.handled[[component.name, key]] ?? [] } }
            try await eventually { Set(handled()).count == numbers.count }
            // The end of the first version may repeat an event.
            var seen: Set<Int> = []
            #expect(handled().filter { seen.insert($0).inserted } == numbers, "\(component.name), \(key)")
        }
    }
}

/// This test belongs to the suite that has a RabbitMQ node.
extension TicketsShapeTests {
    @Test(.tags(.engines), .serialized, arguments: Tier.cases([false], system: [true]))
    func `an event without a subscriber holds up no resharding, and reaches a later subscriber in order`(
        onRabbitMQ: Bool
    ) async throws {
        Diary.state.withLock { $0 = Diary.State() }
        let broker: String? = try await onRabbitMQ ? RabbitServer.shared().url : nil
        let directory = try TemporaryDirectory()
        defer { withExtendedLifetime(directory) {} }
        let data = DataSettings(directory: directory.url.appending(path: "data"))
        func reshard(_ arguments: String...) async throws {
            try await Deadline.within(.seconds(60)) {
                try await Diary.First.layout.reshard(data, ReshardOptions.parse(arguments)) { _ in }
            }
        }

        try await Diary.run(Diary.First.self, [Diary.Writer.self, Diary.Reader.self], data: data, broker: broker) {
            try await Diary.publish(1)
            try await reshard("--to", "2")
            try await Diary.publish(2)
            try await reshard("--add", directory.file("third"), "--remove", "2")
            try await Diary.publish(3)
            try await Diary.expect([1, 2, 3], in: Diary.Reader.self)
        }
        try await Diary.run(Diary.Second.self, Diary.Second.components, data: data, broker: broker) {
            try await Diary.publish(4)
            try await Diary.expect([1, 2, 3, 4], in: Diary.Latecomer.self)
            try await Diary.expect([1, 2, 3, 4], in: Diary.Sleeper.self)
        }
    }
}
