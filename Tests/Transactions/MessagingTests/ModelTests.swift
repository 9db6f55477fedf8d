import ApusPrimitives
import ApusResilience
import ApusStorage
import DiskSimulation
import Foundation
import TestSupport
import Testing

@testable import ApusMessaging

@Suite struct ModelTests {
    @Test(arguments: Search.seeds(7, of: 1...1000))
    func `publishes, verdicts, time and power failures agree with a naive model`(seed: UInt64) throws {
        try BrokerSimulation(seed: seed).run()
    }
}

/// A model of a group: the list of its unfinished messages.
private struct NaiveGroup {
    struct Item {
        let message: Message
        let offset: Int
        var attempts = 0
        var holder: Int?
        var due = 0

        /// Whether the last attempt was lost, so that the broker's next pass makes the message a dead letter.
        var isDoomed: Bool { holder == nil && attempts >= maxAttempts }
    }

    static let (maxAttempts, timeout) = (3, 2000)

    var times: [Int] = []
    var items: [Item] = []
    var scheduled: [(due: Int, message: Message)] = []
    var everScheduled = 0
    var dead: Set<String> = []

    mutating func publish(_ message: Message, at now: Int) {
        items.append(Item(message: message, offset: times.count))
        times.append(now)
    }

    mutating func advance(to now: Int) {
        for (due, message) in scheduled.sorted(by: { $0.due < $1.due }) where due <= now { publish(message, at: now) }
        scheduled.removeAll { $0.due <= now }
        lose { $0.due <= now }
    }

    mutating func lose(_ isLost: (Item) -> Bool) {
        for index in items.indices where items[index].holder != nil && isLost(items[index]) {
            (items[index].holder, items[index].due) = (nil, 0)
        }
    }

    mutating func settle(_ delivery: Delivery, _ verdict: Verdict, at now: Int) {
        guard let index = items.firstIndex(where: { $0.offset == delivery.offset && $0.attempts == delivery.attempt }),
            items[index].holder != nil
        else { return }
        if case .nack(let delay?, _) = verdict, delivery.attempt < Self.maxAttempts {
            (items[index].holder, items[index].due) = (nil, now + delay.wholeMilliseconds)
            return
        }
        if verdict != .ack { dead.insert(delivery.message.id) }
        items.remove(at: index)
    }

    func isReady(_ item: Item, at now: Int, from first: Int) -> Bool {
        let ahead = items.filter { $0.offset < item.offset && !$0.isDoomed && ($0.offset >= first || $0.holder != nil) }
        return item.holder == nil && !item.isDoomed && item.due <= now
            && !ahead.contains { $0.message.key != nil && $0.message.key == item.message.key }
    }

    func agrees(with found: [Delivery], _ state: TopicState) -> Bool {
        let offsets = found.map(\.offset)
        let expected = items.filter { $0.offset >= state.first.offset && (!$0.isDoomed || offsets.contains($0.offset)) }
        return expected.map(\.message) == found.map(\.message) && expected.map(\.offset) == offsets
            && state.nextOffset == times.count && state.nextScheduled == everScheduled
    }
}

private final class BrokerSimulation {
    private static let credit = 4

    private let root: TemporaryDirectory
    private let topic: Topic
    private let group = ConsumerGroup(
        "g", topic: "t", retry: RetryPolicy(maxAttempts: NaiveGroup.maxAttempts),
        ackTimeout: .milliseconds(NaiveGroup.timeout))
    private var limits = EmbeddedBrokerLimits()
    private var random: SeededRandom
    private var model = NaiveGroup()
    /// The model as of the last commit. A power failure leaves either this state or the current one.
    private var committed = NaiveGroup()
    private var mayBeDead: Set<String> = []
    /// Whether a nack was interrupted, so that its message may or may not be in a backoff.
    private var isUnsure = false
    private var held: [(member: Int, delivery: Delivery)] = []
    private var (now, count) = (1_000_000, 0)

    init(seed: UInt64) throws {
        (root, random) = (try TemporaryDirectory(), SeededRandom(seed: seed))
        topic = Topic("t", partitions: Int(seed % 4) + 1, maxAge: seed % 3 == 0 ? .seconds(5) : nil)
        limits.segmentBytes = seed % 7 == 0 ? 100_000 : 2000
        // The first window is often full, and the second parks most keys while it still has room.
        if seed % 5 == 0 { limits.readAheadBytes = 500 } else if seed % 2 == 0 { limits.readAheadBytes = 4000 }
    }

    func run() throws {
        let lives = 6
        for life in 0...lives {
            let operations = life == lives ? .max : below(below(3) == 0 ? 20 : 200) + 1
            let disk = try SimulatedDisk(
                folder: root.file("\(life)"), seed: random.next(), operations: operations, writesShort: true)
            do {
                let folder = try open(disk)
                if life == lives { return try finish(folder) }
                while !disk.isDead { try iterate(folder, on: disk) }
            } catch is DiskError where disk.isDead {}
            try disk.recover(to: root.file("\(life + 1)"))
        }
    }

    private func below(_ bound: Int) -> Int { Int.random(in: 0..<bound, using: &random) }

    private func open(_ disk: SimulatedDisk) throws -> TopicDirectory {
        let folder = try TopicDirectory(path: disk.folder, limits: limits, disk: disk.disk, logger: .quiet)
        try folder.declare(topic)
        try folder.declare(group)
        try folder.commit()
        let reader = try folder.reader(of: group)
        let found = try reader.peek(limit: .max)
        mayBeDead.formUnion(model.dead.union(model.items.filter(\.isDoomed).map(\.message.id)))
        model = try #require([model, committed].first { $0.agrees(with: found, reader.topic.state) })
        model.lose { _ in true }
        for index in model.items.indices {
            let item = model.items[index]
            guard let attempts = found.first(where: { $0.offset == item.offset })?.attempt else { continue }
            // The beginning of an attempt is not synced; a nack is.
            let before = committed.items.first { $0.offset == item.offset }
            try #require(attempts <= item.attempts)
            (model.items[index].attempts, model.items[index].due) = (attempts, before?.due == item.due ? item.due : 0)
            isUnsure = isUnsure || before?.due != item.due
        }
        (committed, held) = (model, [])
        return folder
    }

    private func iterate(_ folder: TopicDirectory, on disk: SimulatedDisk) throws {
        now += isUnsure ? 1000 : below(4) == 0 ? below(1500) : 1
        isUnsure = false
        model.advance(to: now)
        try folder.advance(to: now)
        let reader = try folder.reader(of: group)
        for _ in 0..<below(5) { try act(on: reader) }
        folder.moveDeadLetters()
        try folder.commit()
        if disk.isDead { return }
        committed = model
        let state = reader.topic.state
        try #require(model.times[..<state.first.offset].allSatisfy { topic.maxAge != nil && $0 < now - 5000 })
        try #require(model.items.allSatisfy { $0.offset >= state.first.offset || $0.isDoomed })
        if below(8) == 0 {
            let found = try reader.peek(limit: .max)
            try #require(model.agrees(with: found, state) && state.lag(of: "g") == found.count)
        }
        try deliver(to: below(3), from: reader)
        committed = model
        try folder.commit()
    }

    private func act(on reader: GroupReader) throws {
        let choice = below(20)
        if choice < 8 {
            count += 1
            let body = [UInt8](repeating: UInt8(below(2)), count: below(10) == 0 ? below(1500) : below(50))
            let (message, due) = (
                Message(id: "\(count)", key: choice < 6 ? "\(below(5))" : nil, body: body), now + below(30_000) - 22_000
            )
            var sent = message
            sent.notBefore = Date(unixTime: due)
            _ = try reader.topic.publish([sent], options: PublishOptions(), at: now)
            guard due > now else { return model.publish(message, at: now) }
            model.scheduled.append((due, message))
            model.everScheduled += 1
        } else if choice == 8 {
            let member = below(3)
            reader.dispatcher.leave(member)
            model.lose { $0.holder == member }
        } else if !held.isEmpty {
            let (member, delivery) = below(10) == 0 ? held[0] : held.remove(at: below(held.count))
            let verdict: Verdict =
                choice == 9 ? .reject(reason: "") : choice < 14 ? .nack(delay: .milliseconds(1 + below(900))) : .ack
            try reader.settle([delivery.tag], verdict, by: member, at: now)
            model.settle(delivery, verdict, at: now)
        }
    }

    private func deliver(to member: Int, from reader: GroupReader) throws {
        let first = reader.topic.state.first.offset
        repeat { _ = try reader.prepare(for: member, credit: Self.credit) } while reader.isInterrupted
        for delivery in reader.take(for: member, credit: Self.credit, at: now) {
            let index = try #require(model.items.firstIndex { $0.message == delivery.message })
            try #require(
                model.isReady(model.items[index], at: now, from: first)
                    && model.items[index].attempts + 1 == delivery.attempt)
            (model.items[index].holder, model.items[index].due) = (member, now + NaiveGroup.timeout)
            model.items[index].attempts += 1
            held.append((member, delivery))
        }
        let holding = model.items.count { $0.holder == member }
        try #require(holding <= Self.credit)
        if holding == 0, reader.cursor.window.room > 0, reader.dispatcher.deadLetters.isEmpty {
            try #require(!model.items.contains { model.isReady($0, at: now, from: first) })
        }
    }

    /// Without faults, everything ends acknowledged or dead.
    private func finish(_ folder: TopicDirectory) throws {
        let reader = try folder.reader(of: group)
        for _ in 0..<model.items.count + model.scheduled.count + 15 {
            now += 1000
            model.advance(to: now)
            try folder.advance(to: now)
            for (member, delivery) in exchange(&held, with: []) {
                try reader.settle([delivery.tag], .ack, by: member, at: now)
                model.settle(delivery, .ack, at: now)
            }
            folder.moveDeadLetters()
            try folder.commit()
            try deliver(to: 0, from: reader)
            try folder.commit()
        }
        let left = model.items.filter { $0.offset >= reader.topic.state.first.offset }
        let dead = try Set(folder.reader(of: #require(group.deadLetters)).peek(limit: .max).map(\.message.id))
        #expect(reader.topic.state.lag(of: "g") == 0 && left.allSatisfy { $0.isDoomed && dead.contains($0.message.id) })
        #expect(reader.cursor.window.room == limits.readAheadBytes)
        #expect(model.dead.isSubset(of: dead))
        #expect(dead.isSubset(of: mayBeDead.union(model.items.filter(\.isDoomed).map(\.message.id))))
    }
}
