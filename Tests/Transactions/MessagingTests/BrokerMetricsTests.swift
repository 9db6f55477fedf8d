import ApusMessaging
import ApusObservability
import TestSupport
import Testing

struct BrokerMetricsTests {
    /// Runs in its own process, because the topics of the other tests fill the registry.
    @Test func `the broker counts what is published, rejected, delivered and acknowledged`() async {
        await #expect(processExitsWith: .success) { try await countMessages() }
    }
}

private func countMessages() async throws {
    let registry: PrometheusRegistry = ApusObservability.bootstrap(service: "tests") { _ in }
    let folder = try TemporaryDirectory()
    let (broker, group) = (try EmbeddedBroker(directory: folder.path), ConsumerGroup("g", topic: "t"))
    try await broker.declare(Topic("t"))
    try await broker.declare(group)
    _ = try await broker.publish([Message("a")], to: "t")
    _ = try? await broker.publish([Message("b"), Message("c")], to: "unknown")
    try await broker.withConsumer(of: group, credit: 1) { consumer in
        for verdict in [Verdict.nack(delay: .zero), .ack] { try await consumer.settle(consumer.receive(), verdict) }
    }
    await broker.close()
    withExtendedLifetime(folder) {}
    let lines: [Substring] = registry.exposition().split(separator: "\n").filter { $0.hasPrefix("apus_messages_") }
    #expect(
        lines == [
            #"apus_messages_acknowledged_total{group="g",topic="t"} 1"#,
            #"apus_messages_delivered_total{group="g",topic="t"} 2"#, #"apus_messages_published_total{topic="t"} 1"#,
            #"apus_messages_redelivered_total{group="g",topic="t"} 1"#,
            #"apus_messages_rejected_total{reason="not found"} 2"#,
        ])
}
