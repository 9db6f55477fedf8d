import ApusMessaging
import ApusPrimitives
import ApusStorage
import DiskSimulation
import Foundation
import TestSupport
import Testing

@Suite(.timeLimit(.minutes(5))) struct EmbeddedTests {
    private let folder: TemporaryDirectory
    private let kilobyte = String(repeating: "0", count: 1000)

    init() throws { folder = try TemporaryDirectory() }

    private func open(
        _ topic: Topic = Topic("t"), limits: EmbeddedBrokerLimits = .small, disk: Disk = .posix,
        _ body: (BrokerBench) async throws -> Void
    ) async throws {
        let broker = try EmbeddedBroker(directory: folder.path, limits: limits, logger: .quiet, disk: disk)
        let bench = BrokerBench(
            broker: broker, topic: topic, group: ConsumerGroup("g", topic: "t", ackTimeout: .seconds(600)))
        try await broker.declare(topic)
        try await broker.declare(bench.group)
        try await body(bench)
        await broker.close()
        await expect(.closed) { try await bench.publish("1") }
    }

    private var segments: [URL] {
        get throws {
            try DiskFolder(path: folder.path).names().filter { $0.hasPrefix("topic-1-") }.map {
                folder.url.appending(path: $0)
            }
        }
    }

    @Test func `only one broker can open a directory`() async throws {
        try await open { _ in
            await expect(.locked, saying: "\(getpid())") { try EmbeddedBroker(directory: folder.path) }
        }
    }

    @Test func `while the disk hangs, publishers give up, wait or fail, and then share one sync`() async throws {
        let (hanging, syncs) = (HangingDisk(), Locked(0))
        var (disk, limits) = (hanging.disk, EmbeddedBrokerLimits())
        disk.sync = {
            syncs.withLock { $0 += 1 }
            return hanging.disk.sync($0)
        }
        limits.maxPendingBytes = 11_000
        try await open(limits: limits, disk: disk) { bench in
            hanging.hang()
            try await beside({ try await bench.publish(kilobyte) }) { try await eventually { hanging.isHanging } }
            syncs.withLock { $0 = 0 }
            let rejected = Locked(0)
            try await withThrowingDiscardingTaskGroup { tasks in
                for _ in 0..<20 {
                    tasks.addTask {
                        do {
                            try await bench.broker.publish(
                                Message(kilobyte), to: "t", options: .init(whenBusy: .refuse))
                        } catch let error as MessagingError where error.code == .overloaded {
                            rejected.withLock { $0 += 1 }
                        }
                    }
                }
                try await eventually { rejected.withLock { $0 } == 11 }
                tasks.addTask { try await bench.publish(kilobyte) }
                hanging.goOn()
            }
            #expect(try await bench.status.lag == 11)
            #expect(syncs.withLock { $0 } < 9)
        }
    }

    @Test func `a full disk rejects publishers, lets consumers continue, and recovers`() async throws {
        let isFull = Locked(false)
        var (disk, accepted) = (Disk.posix, 0)
        disk.write = { file, bytes, offset in
            let grows = offset + bytes.count > lseek(file, 0, SEEK_END)
            return grows && isFull.withLock({ $0 }) ? -Int(ENOSPC) : Disk.posix.write(file, bytes, offset)
        }
        try await open(limits: EmbeddedBrokerLimits(), disk: disk) { bench in
            try await bench.publish("1")
            isFull.withLock { $0 = true }
            await expect(.full, saying: "No space") {
                for _ in 0..<1000 {
                    accepted += 1
                    try await bench.publish(kilobyte)
                }
            }
            _ = try await bench.drain(accepted)
            isFull.withLock { $0 = false }
            try await bench.publish("2")
        }
        try await open { bench throws in #expect(try await bench.drain(1).texts == ["2"]) }
    }

    @Test func `a failed sync is final, and ends the service`() async throws {
        let fails = Locked(false)
        var disk = Disk.posix
        disk.sync = { fails.withLock { exchange(&$0, with: false) } ? -Int(EIO) : Disk.posix.sync($0) }
        try await open(disk: disk) { bench in
            fails.withLock { $0 = true }
            for _ in 0..<2 { await expect(.failed, saying: "sync") { try await bench.publish("1") } }
            await expect(.failed) { try await #require(bench.broker as? EmbeddedBroker).run() }
        }
    }

    @Test func `damage is reported with file and byte, and a group can skip it`() async throws {
        try await open { bench in for _ in 0..<10 { try await bench.publish(kilobyte) } }
        let (first, last) = try (#require(segments.first), #require(segments.last))
        let whole = try Data(contentsOf: last)
        for damaged in [
            whole.prefix(700) + [1] + whole.dropFirst(701),
            whole.prefix(512) + Data(count: 512) + whole.dropFirst(1024), Data(),
        ] {
            try damaged.write(to: last)
            let finding = damaged.isEmpty ? " is empty" : " is damaged at byte"
            await expect(.corrupt, saying: last.lastPathComponent + finding) { try await open { _ in } }
            #expect(try Data(contentsOf: last) == damaged)
        }
        try whole.write(to: last)
        try Data(contentsOf: first).prefix(1500).write(to: first)
        try await open { bench in
            _ = try await bench.drain(1)
            await expect(.corrupt, saying: first.lastPathComponent) { try await bench.drain(1) }
            try await #require(bench.broker as? EmbeddedBroker).seek(bench.group, to: .offset(5))
            #expect(try await bench.drain(5).map(\.offset) == [5, 6, 7, 8, 9])
            try await bench.broker.declare(Topic(bench.topic.name, partitions: bench.topic.partitions, maxBytes: 2500))
            try await eventually { try !segments.contains(first) }
        }
    }

    @Test(arguments: [0, 1, 2])
    func `a missing segment is rejected, and skipped once its loss is accepted`(index: Int) async throws {
        try await open { bench in for _ in 0..<14 { try await bench.publish(kilobyte) } }
        let lost = try segments[index == 2 ? segments.count - 1 : index]
        try FileManager.default.removeItem(at: lost)
        await expect(.corrupt, saying: lost.lastPathComponent + " is missing") { try await open { _ in } }
        try Data().write(to: lost.appendingPathExtension("afresh"))
        try await open { bench in
            try await bench.publish("1")
            let lag = try await bench.status.lag
            #expect(try await bench.drain(lag).texts.contains("1"))
        }
        try await open { _ in }
    }

    @Test func `retention removes files, but not that of a delayed message`() async throws {
        try await open(Topic("t", maxBytes: 2500)) { bench in
            try await bench.broker.publish(Message("later").delayed(by: .seconds(3600)), to: "t")
            let pinned = try segments[0]
            for _ in 0..<20 {
                try await bench.publish(kilobyte, kilobyte)
                _ = try await bench.drain(2)
            }
            try await bench.publish(kilobyte, kilobyte)
            try await eventually { try segments.count <= 3 }
            #expect(try segments[0] == pinned)
            #expect(try await bench.drain(2).map(\.offset) == [40, 41])
        }
    }

    @Test func `a key with a long backlog holds up no other key, also after a restart`() async throws {
        var limits = EmbeddedBrokerLimits.small
        limits.readAheadBytes = 8000
        let topic = Topic("t", partitions: 1)
        try await open(topic, limits: limits) { bench throws in
            for _ in 0..<60 { try await bench.publish("a" + kilobyte) }
            try await bench.publish("b")
            #expect(try await bench.consume { try await $0.next(2) }.map(\.offset) == [0, 60])
        }
        try await open(topic, limits: limits) { bench throws in
            #expect(try await bench.consume { try await $0.next(2) }.map(\.offset) == [0, 60])
            #expect(try await bench.drain(61).compactMap(\.offset).filter { $0 != 60 } == Array(0..<60))
        }
    }

    @Test func `its limits are kept, and fencing tokens outlast a restart`() async throws {
        var limits = EmbeddedBrokerLimits.small
        (limits.maxTopics, limits.maxScheduled, limits.maxLocks) = (2, 1, 1)
        let later = Message("").delayed(by: .seconds(3600))
        func fenced(_ lock: String, _ number: Int64) -> PublishOptions {
            .init(fencingToken: .init(lock: lock, number: number))
        }
        try await open(limits: limits) { try await $0.broker.publish(later, to: "t", options: fenced("a", 2)) }
        try await open(limits: limits) { bench throws in
            let broker = bench.broker
            await expect(.tooLarge, saying: "maxTopics") { try await broker.declare(Topic("u")) }
            await expect(.full, saying: "maxScheduled") { try await broker.publish(later, to: "t") }
            await expect(.fenced) { try await broker.publish(Message(""), to: "t", options: fenced("a", 1)) }
            await expect(.tooLarge, saying: "maxLocks") {
                try await broker.publish(Message(""), to: "t", options: fenced("b", 1))
            }
            await expect(.unsupported) {
                try await broker.publish(Message(""), to: "t", options: .init(durability: .quorum))
            }
            #expect(
                try await broker.publish(Message(""), to: "t", options: .init(durability: .written))
                    == .init(durability: .written, offset: 0))
        }
    }
}
