import ApusApp

extension DashboardSource {
    /// The timeout for reading the queue length of the order service or of a broker.
    private static let countTimeout = Duration.seconds(2)

    func messages() async -> DashboardSnapshot.Messages {
        let deadline = Deadline(after: Self.countTimeout, from: TimeSource.continuous.now())
        async let outbox = deadline.run { try await overview.outboxLength() }
        let found = await withTaskGroup(of: DashboardSnapshot.Broker.self) { tasks in
            for (name, broker) in await (brokers?.current() ?? []).prefix(Self.maxInstances) {
                tasks.addTask {
                    do {
                        // A shared RabbitMQ may also have the topics of other applications.
                        let topics = try await deadline.run { try await broker.topics() }
                        return .init(
                            name: name, groups: topics.first { $0.name == OrderEvent.event.name }?.groups ?? [])
                    } catch {
                        return .init(
                            name: name, problem: (error as? MessagingError)?.code.rawValue ?? Self.detail(error))
                    }
                }
            }
            return await tasks.reduce(into: [DashboardSnapshot.Broker]()) { $0.append($1) }
        }
        return DashboardSnapshot.Messages(outbox: try? await outbox, brokers: found.sorted { $0.name < $1.name })
    }
}
