import ApusCoordination
import ApusKV
import ApusPrimitives
import ApusRuntime
import CSimulation
import Foundation

extension World {
    /// The time between a recorded state and the start of the next version.
    private static let downtime: Duration = .seconds(1)

    /// Puts a recorded state in place. The broker must be open, and no process may have started.
    func restore(state number: Int, of recording: Recording) async throws {
        let history: ArraySlice<Recording.State> = recording.states[...number]
        let state: Recording.State = recording.states[number]
        let lag: Duration = max(.zero, .milliseconds(state.milliseconds - WallClock.system.milliseconds))
        apus_sim_skip((lag + Self.downtime).nanoseconds)
        RunLog.origin = apus_sim_now()
        renewTimeLimit()

        try FileManager.default.createDirectory(at: dataDirectory, withIntermediateDirectories: true)
        for file in recording.files {
            try Data(file.value.bytes).write(to: dataDirectory.appending(path: Bytes(file.name.bytes).text))
        }
        let dumps: [String: [Int]] = history.reduce(into: [:]) { $0.merge($1.databases) { $1 } }
        for (path, indices) in dumps.sorted(by: { $0.key < $1.key }) {
            let database: SQLiteDatabase = try SQLiteDatabase(path: directory.appending(path: path).path)
            defer { database.close() }
            try await DatabaseDump.load(indices.map { recording.statements[$0] }, into: database)
        }

        for entry in history.compactMap(\.keys).last ?? [] {
            try await store.put(Bytes(entry.name.bytes), Bytes(entry.value.bytes))
        }
        // The databases may have fencing tokens, which are revisions.
        while store.revision.rawValue < state.revision { try await store.put("apus/restored", .empty) }

        for event in recording.events[..<state.published] { published[event.topic, default: []].append(event.message) }
        if let broker { try await restoreEvents(of: state, in: recording, to: broker) }
    }

    /// Fails the run for work that `settle` accepts or does not see: a workflow that waits, and that of a removed component.
    func checkNothingIsOpen(from recording: Recording) async throws {
        let removed: [DatabaseSchema] = recording.components.filter { name in
            !system.layout.schemas.contains { $0.name == name }
        }.map { DatabaseSchema($0, migrations: []) }
        let layout: DataLayout = DataLayout(application: system.layout.application, schemas: removed)
        for database in try await InspectedDatabase.all(of: layout, in: dataDirectory) {
            let parked: [String] = try await database.descriptions(of: FailedRuns(allowed: options.allowedFailures))
            guard let work = try await database.work().first?.name ?? parked.first else { continue }
            RunLog.fail("Work is left to a component that this version does not have: \(work).")
        }
        for database in databases {
            guard let work = try await database.work().first(where: \.mayWait) else { continue }
            RunLog.fail(
                "A workflow stays open: \(work.name). If it needs a signal, send that in the scenario of `resume`.")
        }
    }

    private func restoreEvents(of state: Recording.State, in recording: Recording, to broker: EmbeddedBroker)
        async throws
    {
        let subscriptions: [EventSubscription] = recording.subscriptions.map {
            EventSubscription(of: $0.component, to: $0.topic)
        }
        for subscription in subscriptions { try await subscription.declare(on: broker) }
        let unfinished: [Int] = Set(state.pending.joined()).sorted()
        for event in unfinished.map({ recording.events[$0] }) {
            try await broker.publish([event.message], to: event.topic)
        }
        // The groups of a topic share its messages, so each acknowledges again those that it had finished.
        for (subscription, pending) in zip(subscriptions, state.pending) {
            let finished: [String] = unfinished.filter { !pending.contains($0) }.map { recording.events[$0] }
                .filter { $0.topic == subscription.topic.name }.map(\.id)
            guard !finished.isEmpty else { continue }
            try await broker.withConsumer(of: subscription.group, credit: unfinished.count) { consumer in
                var left: Int = finished.count
                while left > 0 {
                    let deliveries: [Delivery] = try await consumer.receive().filter {
                        finished.contains($0.message.id)
                    }
                    try await consumer.settle(deliveries.map(\.tag), .ack)
                    left -= deliveries.count
                }
            }
        }
    }
}
