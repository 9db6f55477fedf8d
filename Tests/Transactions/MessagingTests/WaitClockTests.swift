import ApusStorage
import Foundation
import TestSupport
import Testing

@testable import ApusMessaging

struct WaitClockTests {
    @Test(arguments: [false, true])
    func `delays and retries keep their length when the clock is set back`(restarts: Bool) throws {
        let directory = try TemporaryDirectory()
        let group = ConsumerGroup("g", topic: "t")
        let (before, after) = (10_000_000, 2_800_000)
        func open() throws -> TopicDirectory {
            try TopicDirectory(path: directory.path, limits: EmbeddedBrokerLimits(), disk: .posix, logger: .quiet)
        }
        var folder = try open()
        func publish(_ text: String, due: Int) throws {
            let message = Message(body: Array(text.utf8), notBefore: Date(unixTime: due))
            _ = try folder.topic("t").publish([message], options: PublishOptions(), at: folder.now)
        }
        func take(at time: Int) throws -> [Delivery] {
            try folder.advance(to: time)
            try folder.commit()
            let reader = try folder.reader(of: group)
            _ = try reader.prepare(for: 0, credit: 10)
            return reader.take(for: 0, credit: 10, at: folder.now)
        }
        try folder.advance(to: before)
        try folder.declare(Topic("t"))
        try folder.declare(group)
        try publish("retried", due: 0)
        try publish("delayed", due: before + 5_000)
        let tags = try take(at: before).map(\.tag)
        try folder.reader(of: group).settle(tags, .nack(delay: .seconds(5)), by: 0, at: folder.now)
        try folder.commit()
        if restarts {
            folder.unlock()
            folder = try open()
        }
        #expect(try take(at: after).isEmpty)
        try publish("later", due: after + 5_000)
        #expect(try take(at: after + 4_999).isEmpty)
        #expect(try take(at: after + 5_000).map(\.message.text).sorted() == ["delayed", "later", "retried"])
    }
}
