import ApusMessaging
import ApusPostgresBroker
import ApusRabbitMQ
import ApusResilience
import Logging
import TestSupport
import TestTiers
import Testing

enum Engine {
    case embedded, remote, rabbitMQ, postgres, pgBouncer
    /// Three nodes of the newest RabbitMQ. One is killed after the test's declarations, or is still down from an earlier test.
    case rabbitCluster

    static var inTier: [Engine] {
        Tier.cases([embedded, remote], system: [rabbitMQ, postgres] + pooled + clustered)
    }
    static let pooled = Search.isWhole ? [pgBouncer] : []
    static let clustered = Search.isWhole ? [rabbitCluster] : []
    static let replayable = [embedded, remote]

    /// Runs `body` with a new topic that has one group.
    func with(
        partitions: Int = 2, attempts: Int = 3, ackTimeout: Duration = .seconds(600), maxAge: Duration? = nil,
        maxBytes: Int? = nil,
        _ body: (BrokerBench) async throws -> Void
    ) async throws {
        let losesNode = try await self == .rabbitCluster ? RabbitCluster.shared().beginTest() : false
        try await withBroker { broker in
            let topic = Topic(
                "t\(UInt64.random(in: 0 ... .max))", partitions: partitions, maxAge: maxAge, maxBytes: maxBytes)
            let retry = RetryPolicy(maxAttempts: attempts, baseDelay: .milliseconds(20))
            let group = ConsumerGroup("g", topic: topic.name, retry: retry, ackTimeout: ackTimeout)
            try await broker.declare(topic)
            try await broker.declare(group)
            let bench = BrokerBench(broker: broker, topic: topic, group: group)
            if losesNode { try await bench.loseNode() }
            try await body(bench)
        }
    }

    private func withBroker(_ body: (any MessageBroker) async throws -> Void) async throws {
        if self == .rabbitMQ || self == .rabbitCluster {
            let url = try await self == .rabbitMQ ? RabbitServer.shared().url : RabbitCluster.shared().url
            let broker = try RabbitMQBroker(url: url, logger: .quiet)
            try await body(broker)
            return await broker.close()
        }
        if self == .postgres || self == .pgBouncer {
            let server = try await PostgresServer.shared
            let pooler = self == .pgBouncer ? try await PgBouncer(before: server) : nil
            defer { pooler?.stop() }
            return try await BrokerSchema(url: pooler?.url() ?? server.url()).with { broker, _ in
                try await beside(broker.run) { try await body(broker) }
            }
        }
        let folder = try TemporaryDirectory()
        let broker = try EmbeddedBroker(directory: folder.path, limits: .small, logger: .quiet)
        let server = BrokerServer(broker, port: 0, logger: .quiet)
        try await beside(server.run) {
            let remote = RemoteBroker(port: try await server.port)
            try await body(self == .remote ? remote : broker)
            await remote.close()
        }
        await broker.close()
        withExtendedLifetime(folder) {}
    }
}

struct BrokerBench {
    let broker: any MessageBroker
    let topic: Topic
    let group: ConsumerGroup

    var status: TopicStatus.Group { get async throws { try await broker.status(of: group) } }

    /// "a1" has the key "a", and "1" none.
    func publish(_ texts: String...) async throws {
        let messages = texts.map { Message($0, key: $0.first?.isLetter == true ? String($0.prefix(1)) : nil) }
        try await broker.publish(messages, to: topic.name)
    }

    @discardableResult
    func consume<Value: Sendable>(credit: Int = 100, _ body: (any MessageConsumer) async throws -> Value) async throws
        -> Value
    {
        try await broker.withConsumer(of: group, credit: credit, body)
    }

    /// Receives and acknowledges `count` messages.
    func drain(_ count: Int, of other: ConsumerGroup? = nil) async throws -> [Delivery] {
        try await broker.withConsumer(of: other ?? group, credit: 100) { try await $0.next(count, .ack) }
    }

    /// Kills a node while a member is connected to it, and waits until the group can be joined again.
    fileprivate func loseNode() async throws {
        try await consume { _ in try await RabbitCluster.shared().loseNode() }
        try await eventually(within: .seconds(300)) {
            do {
                try await broker.declare(group)
                try await consume { _ in }
                return true
            } catch let error as MessagingError where error.code == .unavailable {
                return false
            }
        }
    }

    func deadLetters(_ count: Int) async throws -> [Message] {
        try await eventually { try await status.deadLetters == count }
        var letters: [Delivery] = []
        try await eventually {
            letters = try await broker.peek(#require(group.deadLetters), limit: 100)
            return letters.count == count
        }
        return letters.map(\.message)
    }
}

extension MessageConsumer {
    /// Receives exactly the given number of deliveries.
    @discardableResult
    func next(_ count: Int = 1, _ verdict: Verdict? = nil) async throws -> [Delivery] {
        var all: [Delivery] = []
        while all.count < count {
            let some = try await receive(within: .seconds(60))
            try #require(!some.isEmpty, "only \(all.count) of \(count) came")
            if let verdict { try await settle(some, verdict) }
            all += some
        }
        try #require(all.count == count, "\(all.texts)")
        return all
    }

    func expectNothing() async throws { #expect(try await receive(within: .milliseconds(150)).texts == []) }
}

extension [Delivery] {
    var texts: [String] { map(\.message.text) }
}

extension EmbeddedBrokerLimits {
    /// Limits with tiny segments, so that they rotate constantly.
    static var small: Self {
        var limits = Self()
        limits.segmentBytes = 4096
        return limits
    }
}

extension Logger {
    static let quiet = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
}

/// Runs `service` until `body` has ended.
func beside(_ service: @escaping @Sendable () async throws -> Void, _ body: () async throws -> Void) async throws {
    try await withThrowingDiscardingTaskGroup { tasks in
        tasks.addTask { do { try await service() } catch  where Task.isCancelled {} }
        defer { tasks.cancelAll() }
        try await body()
    }
}

func expect(
    _ code: MessagingError.Code, saying words: String = " ", at place: SourceLocation = #_sourceLocation,
    _ body: () async throws -> some Any
) async {
    do {
        Issue.record("no error, but \(try await body())", sourceLocation: place)
    } catch {
        #expect(
            (error as? MessagingError)?.code == code && "\(error)".contains(words), "\(error)", sourceLocation: place)
    }
}
