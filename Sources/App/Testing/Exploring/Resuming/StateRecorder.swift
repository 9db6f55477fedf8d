import ApusCoordination
import ApusKV
import ApusPrimitives
import ApusRuntime
import Foundation

/// Follows all that a world stores, and keeps each distinct state of a scenario.
///
/// It never suspends while the scenario runs, so each state is that of one moment, as after a crash of all processes.
final class StateRecorder {
    /// The contents of a state, without those that change merely because time passes.
    private struct Identity: Hashable {
        let databases: [String: [Int]]
        let keys: [Recording.Entry]
        let published: Int
        let acknowledged: Int
    }

    private static let maxStates: Int = 1_000

    private unowned let world: World
    private var recording: Recording
    private var isRecording: Bool = false
    private var statementIndices: [String: Int] = [:]
    /// The indices of the statements that fill a clock or the `DatabaseMark`.
    private var ticks: Set<Int> = []
    /// The latest dump of each database, by its path within the world's directory.
    private var dumps: [String: [String]] = [:]
    private var recordedDatabases: [String: [Int]] = [:]
    private var recordedKeys: [Recording.Entry] = []
    private var seen: Set<Identity> = []
    private var delivered: [Recording.Subscription: [Delivery.Tag: String]] = [:]
    /// The IDs of the acknowledged events, each with the number of the states that were recorded before.
    private var acknowledged: [Recording.Subscription: [String: Int]] = [:]

    init(of world: World) {
        self.world = world
        recording = Recording(components: world.system.layout.schemas.map(\.name))
    }

    func begin() {
        let directory: String = world.dataDirectory.path
        let names: [String] = (try? FileManager.default.contentsOfDirectory(atPath: directory)) ?? []
        // Closing a descriptor of a database would release SQLite's locks on it.
        for name in names.sorted() where !name.contains(".db") && !name.hasSuffix("lock") {
            guard let data = FileManager.default.contents(atPath: "\(directory)/\(name)") else { continue }
            recording.files.append(Recording.Entry(name: Recording.Blob(name.utf8), value: Recording.Blob(data)))
        }
        isRecording = true
        noteState("before the scenario")
    }

    /// Takes the contents of a database from a transaction that is about to commit.
    func noteCommit(_ text: String, on path: String?, _ connection: any SQLConnection) {
        let root: String = world.directory.standardized.path + "/"
        guard let path = path.map({ URL(filePath: $0).standardized.path }), path.hasPrefix(root) else { return }
        do {
            dumps[String(path.dropFirst(root.count))] = try DatabaseDump.statements(connection)
        } catch {
            RunLog.fail("The database \(path) cannot be recorded: \(error)")
        }
        noteState("after \(text)")
    }

    func notePublication(_ messages: [Message], to topic: String) {
        for message in messages where !recording.events.contains(where: { ($0.topic, $0.id) == (topic, message.id) }) {
            recording.events.append(
                Recording.PublishedEvent(
                    topic: topic, id: message.id, key: message.key, body: Recording.Blob(message.body),
                    headers: message.headers))
        }
        noteState("after the broker has stored '\(topic)'")
    }

    func noteDeliveries(_ deliveries: [Delivery], to group: ConsumerGroup) {
        let subscription: Recording.Subscription = .init(topic: group.topic, component: group.name)
        for delivery in deliveries { delivered[subscription, default: [:]][delivery.tag] = delivery.message.id }
    }

    func noteAcknowledgement(of tags: [Delivery.Tag], by group: ConsumerGroup) {
        let subscription: Recording.Subscription = .init(topic: group.topic, component: group.name)
        for id in tags.compactMap({ delivered[subscription]?[$0] }) {
            acknowledged[subscription, default: [:]][id] = recording.states.count
        }
        noteState("after \(group.name) acknowledges '\(group.topic)'")
    }

    /// Keeps the current state unless it is known.
    func noteState(_ moment: String) {
        // A prepared transaction is in no file, so the state would lack its writes.
        guard isRecording, !world.externalDatabases.values.contains(where: \.isInDoubt) else { return }
        var databases: [String: [Int]] = [:]
        for (path, statements) in dumps.sorted(by: { $0.key < $1.key }) { databases[path] = statements.map(index) }
        let stored: [KeyValue] = (try? world.store.snapshot.range(RangeRequest(.prefix(.empty))).kvs) ?? []
        let keys: [Recording.Entry] = stored.filter { $0.lease == .none }.map {
            Recording.Entry(name: Recording.Blob($0.key.array), value: Recording.Blob($0.value.array))
        }
        let identity: Identity = Identity(
            databases: databases.mapValues { $0.filter { !ticks.contains($0) } }, keys: keys,
            published: recording.events.count, acknowledged: acknowledged.values.reduce(0) { $0 + $1.count })
        guard seen.insert(identity).inserted else { return }
        guard recording.states.count < Self.maxStates else {
            RunLog.fail("The scenario has more than \(Self.maxStates) states to record; shorten it.")
        }
        recording.states.append(
            Recording.State(
                moment: moment, milliseconds: WallClock.system.milliseconds, revision: world.store.revision.rawValue,
                databases: databases.filter { recordedDatabases[$0.key] != $0.value },
                keys: keys == recordedKeys ? nil : keys, published: recording.events.count))
        recordedDatabases = databases
        recordedKeys = keys
    }

    func finish(topics: [TopicStatus]) -> Recording {
        noteState("after the scenario")
        isRecording = false
        var result: Recording = recording
        result.subscriptions = topics.flatMap { topic in
            topic.groups.map { Recording.Subscription(topic: topic.name, component: $0.name) }
        }
        // The dumps that were no new state have left statements that no state needs.
        let used: [Int] = Set(recording.states.flatMap { $0.databases.values.joined() }).sorted()
        let positions: [Int: Int] = Dictionary(uniqueKeysWithValues: zip(used, 0...))
        result.statements = used.map { recording.statements[$0] }
        for (number, state) in recording.states.enumerated() {
            result.states[number].databases = state.databases.mapValues { $0.compactMap { positions[$0] } }
            result.states[number].pending = result.subscriptions.map { subscription in
                (0..<state.published).filter { index in
                    let event: Recording.PublishedEvent = recording.events[index]
                    return event.topic == subscription.topic && acknowledged[subscription]?[event.id] ?? .max > number
                }
            }
        }
        return result
    }

    private func index(of statement: String) -> Int {
        if let known = statementIndices[statement] { return known }
        let index: Int = recording.statements.count
        recording.statements.append(statement)
        statementIndices[statement] = index
        if let table = DatabaseDump.table(of: statement),
            table == "\(world.system.layout.application)_mark" || table.hasPrefix("apus_") && table.hasSuffix("_clock")
        {
            ticks.insert(index)
        }
        return index
    }
}
