import ApusCoordination
import ApusMessaging
import ApusPrimitives
import TestSupport
import Testing

@Suite(.timeLimit(.minutes(5))) struct SmallTopicTests {
    private let store = EmbeddedStore()

    @Test func `a follower gets what competing publishers send, each once and at its offset`() async throws {
        let topics = try (0..<3).map { _ in try SmallTopic("a/b", store: store) }
        let (sent, got) = (Locked([Int: Message]()), Locked([Message]()))
        try await beside({ try await topics[0].follow { _, message in got.withLock { $0.append(message) } } }) {
            try await withThrowingDiscardingTaskGroup { tasks in
                for number in 0..<150 {
                    tasks.addTask {
                        let message = Message("\(number)")
                        let offset = try await topics[number % 3].publish(message)
                        sent.withLock { $0[offset] = message }
                    }
                }
            }
            try await eventually { got.withLock { $0.count == 150 } }
        }
        #expect(got.withLock { $0 } == sent.withLock { sent in (0..<150).map { sent[$0] } })
    }

    @Test func `it keeps its capacity, and reports missed messages to a follower`() async throws {
        let topic = try SmallTopic("t", capacity: 2, store: store)
        for _ in 0..<5 { try await topic.publish(Message("")) }
        await expect(.notFound, saying: "2 is no longer kept") { try await topic.follow(from: 2) { _, _ in } }
        await expect(.notFound, saying: "restored") { try await topic.follow(from: 6) { _, _ in } }
        await expect(.closed, saying: "at 3") {
            try await topic.follow { offset, _ in throw MessagingError(.closed, "at \(offset)") }
        }
        await expect(.tooLarge, saying: "maxMessageBytes") {
            try await topic.publish(Message(body: Array(repeating: 0, count: 20_000)))
        }
    }
}
