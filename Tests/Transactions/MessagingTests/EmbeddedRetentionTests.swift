import ApusStorage
import TestSupport
import Testing

@testable import ApusMessaging

struct EmbeddedRetentionTests {
    private static let day = 86_400_000

    private let root: TemporaryDirectory
    private let folder: TopicDirectory
    private let groups = ["fast", "slow"].map { ConsumerGroup($0, topic: "t") }

    init() throws {
        root = try TemporaryDirectory()
        folder = try TopicDirectory(path: root.path, limits: .small, disk: .posix, logger: .quiet)
        try folder.advance(to: Self.day)
    }

    private func publish(_ text: String) throws {
        _ = try folder.topic("t").publish([Message(text)], options: PublishOptions(), at: folder.now)
        try folder.commit()
    }

    private func drain(_ group: ConsumerGroup) throws -> [String] {
        let reader = try folder.reader(of: group)
        repeat { _ = try reader.prepare(for: 0, credit: 100) } while reader.isInterrupted
        let deliveries = reader.take(for: 0, credit: 100, at: folder.now)
        try reader.settle(deliveries.map(\.tag), .ack, by: 0, at: folder.now)
        try folder.commit()
        return deliveries.texts
    }

    private func advance(days: Int) throws {
        try folder.advance(to: folder.now + days * Self.day)
        try folder.commit()
    }

    @Test func `an old message stays until every group has finished it`() throws {
        try folder.declare(Topic("t", partitions: 1))
        try publish("before any group")
        try advance(days: 8)
        for group in groups { try folder.declare(group) }
        try publish("later")
        #expect(try drain(groups[0]) == ["before any group", "later"])
        try advance(days: 35)
        #expect(try drain(groups[1]) == ["before any group", "later"])
        try advance(days: 1)
        #expect(try folder.topic("t").state.bytes == 0)
    }

    @Test func `a full topic rejects publishers until its slowest group has made room`() throws {
        try folder.declare(Topic("t", partitions: 1, maxBytes: 1_500))
        for group in groups { try folder.declare(group) }
        let kilobyte = String(repeating: "0", count: 1_000)
        for _ in 1...2 { try publish(kilobyte) }
        #expect(try drain(groups[0]).count == 2)
        try advance(days: 1)
        let error = #expect(throws: MessagingError.self) { try publish(kilobyte) }
        #expect(error?.code == .full)
        #expect(try drain(groups[1]).count == 2)
        try publish("accepted")
        #expect(try drain(groups[1]) == ["accepted"])
    }
}
