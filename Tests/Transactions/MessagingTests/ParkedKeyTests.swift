import ApusPrimitives
import ApusStorage
import TestSupport
import Testing

@testable import ApusMessaging

/// Drives the embedded broker without its thread, and counts what a group loads and reads.
@Suite struct ParkedKeyTests {
    private static let windowBytes: Int = 64 << 10
    private static let segmentBytes: Int = 16 << 10

    private let root: TemporaryDirectory
    private let directory: TopicDirectory
    private let reader: GroupReader

    init() throws {
        var limits = EmbeddedBrokerLimits()
        limits.readAheadBytes = Self.windowBytes
        limits.segmentBytes = Self.segmentBytes
        let group = ConsumerGroup("g", topic: "t", ackTimeout: .seconds(3600))
        root = try TemporaryDirectory()
        directory = try TopicDirectory(path: root.path, limits: limits, disk: .posix, logger: .quiet)
        try directory.advance(to: 1_000_000)
        try directory.declare(Topic("t", partitions: 1, maxAge: .seconds(1)))
        try directory.declare(group)
        reader = try directory.reader(of: group)
    }

    /// Publishes one message for each key, in frames of 20.
    private func publish(_ keys: [String]) throws {
        for start in stride(from: 0, to: keys.count, by: 20) {
            let messages = keys[start...].prefix(20).map { Message(key: $0, body: Array(repeating: 0, count: 100)) }
            _ = try reader.topic.publish(messages, options: PublishOptions(durability: .written), at: directory.now)
            try directory.commit()
        }
    }

    /// Receives until nothing more comes, and acknowledges at most `limit` messages, of the keys that succeed.
    ///
    /// - Returns: the acknowledged offsets. The other deliveries are retried in a minute.
    private func consume(limit: Int = .max, succeeds: (String?) -> Bool = { _ in true }) throws -> [Int] {
        var offsets: [Int] = []
        while offsets.count < limit {
            let before = reader.reads
            let isReady = try reader.prepare(for: 1, credit: 100)
            try #require(reader.reads - before <= GroupReader.maxReadsPerCall)
            guard isReady || reader.isInterrupted else { break }
            for delivery in reader.take(for: 1, credit: 100, at: directory.now) {
                let verdict: Verdict = succeeds(delivery.message.key) ? .ack : .nack(delay: .seconds(60))
                try reader.settle([delivery.tag], verdict, by: 1, at: directory.now)
                if verdict == .ack { offsets.append(delivery.tag.message) }
            }
        }
        try directory.commit()
        return offsets
    }

    private func endBackoffs() throws { try directory.advance(to: directory.now + 61_000) }

    @Test(arguments: [1000, 4000], [false, true])
    func `a parked key catches up in order, with reads in proportion to its backlog`(backlog: Int, inSequences: Bool)
        throws
    {
        if inSequences { reader.dispatcher.sequenceMembers = [1] }
        try publish((0..<2 * backlog).map { $0 % 2 == 0 ? "stuck" : "other \($0)" })
        #expect(try consume { $0 != "stuck" }.count == backlog)
        #expect(reader.cursor.parked.count == 1)
        let before = reader.reads
        try endBackoffs()
        #expect(try consume() == Array(stride(from: 0, to: 2 * backlog, by: 2)))
        #expect(reader.reads - before < backlog / 8)
        #expect(reader.cursor.parked.isEmpty)
    }

    @Test func `many failing keys stay within the window, and all catch up in order`() throws {
        let keys = 1000
        try publish((0..<4 * keys).map { "\($0 / 4)" })
        #expect(try consume { _ in false }.isEmpty)
        // The last read may exceed the window, and a segment ends with the frame that fills it.
        #expect((-2 * Self.segmentBytes...0).contains(reader.cursor.window.room))
        #expect((1..<Self.windowBytes / 100).contains(reader.cursor.parked.count))
        try endBackoffs()
        let offsets = try consume()
        #expect(offsets.sorted() == Array(0..<4 * keys))
        #expect(Dictionary(grouping: offsets) { $0 / 4 }.values.allSatisfy { $0 == $0.sorted() })
        #expect(reader.cursor.window.room == Self.windowBytes)
    }

    @Test func `a seek forgets where a key was parked`() throws {
        try publish(Array(repeating: "stuck", count: 500) + ["other"])
        #expect(try consume { $0 != "stuck" } == [500])
        try reader.seek(to: .offset(300))
        #expect(try consume { $0 != "stuck" } == [500])
        try reader.seek(to: .offset(10))
        #expect(try consume().filter { $0 != 500 } == Array(10..<500))
    }

    @Test func `a key resumes after retention has removed the segment in which it was parked`() throws {
        try publish(Array(repeating: "stuck", count: 500) + (0..<500).map { "other \($0)" } + ["stuck"])
        #expect(try consume { $0 != "stuck" }.count == 500)
        try endBackoffs()
        var offsets: [Int] = []
        while case let some = try consume(limit: 1), !some.isEmpty {
            offsets += some
            // One maintenance trims the log, and the next removes the files.
            for _ in 0..<2 {
                try directory.advance(to: directory.now + 2000)
                try directory.commit()
            }
        }
        #expect(offsets == Array(0..<500) + [1000])
        #expect(reader.topic.state.first.offset == 1001)
    }
}
