import ApusHosting
import ApusMessaging
import ApusObservability
import ApusPrimitives
import Logging
import TestSupport
import TestTiers
import Testing

/// These tests are in the conformance suite, because its other tests disturb the server.
extension ConformanceTests {
    @Suite struct ReadinessTests {
        private let lines = Locked([String]())

        @Test(.tags(.system)) func `a host is not ready while RabbitMQ rejects its consumer, and the reason is logged`()
            async throws
        {
            let server = try await RabbitServer.shared()
            try await Engine.rabbitMQ.with(partitions: 1) { bench in
                let queue = "\(bench.topic.name):g:consumers"
                try await server.pika("channel.queue_declare('\(queue)')")
                let host = host(consuming: bench.group, on: bench.broker)
                try await beside(host.run) {
                    try await eventually { await host.health.report(.readiness).json.contains(queue) }
                    #expect(await host.health.report(.readiness).httpStatus == 503)
                    try await eventually { lines.withLock { $0.contains { $0.contains(queue) } } }
                    try await server.pika("channel.queue_delete('\(queue)')")
                    try await eventually { await host.health.report(.readiness).isUp }
                }
            }
        }

        @Test func `an unavailable broker makes a host unready only until its consumer has started`() async throws {
            let (folder, port) = try await (TemporaryDirectory(), freePorts(1)[0])
            let (broker, remote) = (
                try EmbeddedBroker(directory: folder.path, logger: .quiet), RemoteBroker(port: port)
            )
            try await broker.declare(Topic("t"))
            let host = host(consuming: ConsumerGroup("g", topic: "t"), on: remote)
            try await beside(host.run) {
                try await eventually { await host.health.report(.readiness).json.contains("'g' of 't' cannot start") }
                try await beside(BrokerServer(broker, port: port, logger: .quiet).run) {
                    try await eventually { await host.health.report(.readiness).isUp }
                    lines.withLock { $0 = [] }
                }
                try await eventually { lines.withLock { $0.contains { $0.contains("cannot consume") } } }
                #expect(await host.health.report(.readiness).isUp)
            }
            await remote.close()
            await broker.close()
            withExtendedLifetime(folder) {}
        }

        private func host(consuming group: ConsumerGroup, on broker: any MessageBroker) -> ServiceHost {
            let logger = Logger(label: "test") { [lines] _ in LogRecorder(lines) }
            let subscriber = Subscriber(group, on: broker, logger: logger) { _ in }
            return ServiceHost("mail", settings: HostSettings(), logger: .quiet, services: [subscriber]) { _ in }
        }
    }
}
