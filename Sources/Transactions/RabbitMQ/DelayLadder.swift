/// Builds any delay from queues with fixed, doubling delays: a message waits in the queue of each set bit of its delay.
///
/// A queue expires only its oldest message, so with a TTL for each message a long delay would block shorter ones.
/// Source: the delayed delivery of NServiceBus's RabbitMQ transport.
struct DelayLadder: Hashable {
    static let stepMilliseconds = 100

    let topic: String
    let level: Int

    /// Sends `content` through the ladder, for `milliseconds` rounded up to a step.
    ///
    /// - Returns: the rungs, or delay queues, in which the message will wait.
    static func delay(_ content: inout AMQPContent, by milliseconds: Int) -> [DelayLadder] {
        let steps = (max(0, milliseconds) + stepMilliseconds - 1) / stepMilliseconds
        let rungs = (0..<Int.bitWidth - steps.leadingZeroBitCount).filter { steps & 1 << $0 != 0 }
            .map { DelayLadder(topic: content.exchange, level: $0) }
        for rung in rungs { (content.headers[rung.header], content.exchange) = (.flag(true), rung.name) }
        return rungs
    }

    func declare(on channel: AMQPChannel) async throws {
        for rung in (0...level).map({ DelayLadder(topic: topic, level: $0) }) {
            try await channel.declare(exchange: rung.name, type: "headers", alternate: rung.below)
        }
        var arguments = AMQPTable.quorumQueue(deadLettersTo: below)
        arguments["x-message-ttl"] = .integer(Self.stepMilliseconds << level)
        try await channel.declare(queue: name, .durable, arguments)
        try await channel.bind(name, to: name, headers: [header: .flag(true)])
    }

    /// The name of both its exchange and its queue.
    private var name: String { "\(topic)::delay-\(Self.stepMilliseconds << level)ms" }
    private var below: String { level == 0 ? topic : DelayLadder(topic: topic, level: level - 1).name }
    private var header: String { "apus-delay-\(level)" }
}
