import ApusApp
import ApusConsole

extension DashboardSource {
    /// The timeout for reading the queue length of the order service or of a broker.
    private static let countTimeout = Duration.seconds(2)

    /// Returns the tiles of the outbox and the brokers, in the order in which an event passes through them.
    func queues() async -> [HTML] {
        let deadline = Deadline(after: Self.countTimeout, from: TimeSource.continuous.now())
        async let outbox = deadline.run { try await overview.outboxLength() }
        let found = await withTaskGroup(of: (name: String, tiles: [HTML]).self) { tasks in
            for (name, broker) in await (brokers?.current() ?? []).prefix(Self.maxInstances) {
                tasks.addTask {
                    let tiles: [HTML] = await Self.tiles(of: broker, named: name, until: deadline)
                    return (name: name, tiles: tiles)
                }
            }
            return await tasks.reduce(into: [(name: String, tiles: [HTML])]()) { $0.append($1) }
        }
        let count: Int? = try? await outbox
        let length = count.map { HTML.facts([("waiting", String($0), .plain)]) } ?? .remark("No response.", .bad)
        let first: HTML = .tile("outbox", caption: "order service", length)
        guard found.isEmpty else { return [first] + found.sorted { $0.name < $1.name }.flatMap { $0.tiles } }
        let problem = HTML.remark("No instance of mail is running. Events wait in the outbox.", .bad)
        return [first, .tile(OrderEvent.event.name, caption: "no broker", problem)]
    }

    private static func tiles(of broker: any MessageBroker, named name: String, until deadline: Deadline) async
        -> [HTML]
    {
        let topic: String = OrderEvent.event.name
        let groups: [TopicStatus.Group]
        do {
            // A shared RabbitMQ may also have the topics of other applications.
            let topics = try await deadline.run { try await broker.topics() }
            groups = topics.first { $0.name == topic }?.groups ?? []
        } catch {
            let why: String = (error as? MessagingError)?.code.rawValue ?? detail(error)
            return [.tile(topic, caption: name, .remark("Cannot query the broker: \(why).", .bad))]
        }
        guard !groups.isEmpty else { return [.tile(topic, caption: name, .remark("Not declared yet.", .bad))] }
        return groups.map { group -> HTML in
            let facts = HTML.facts([
                ("lag", String(group.lag), .plain),
                ("dead letters", String(group.deadLetters), group.deadLetters > 0 ? .bad : .plain),
                ("consumers", String(group.consumers), group.consumers == 0 ? .bad : .plain),
            ])
            let expired = HTML.remark("Expired before they were consumed: \(group.expired).", .bad)
            return .tile("\(topic) → \(group.name)", caption: name, "\(facts)\(if: group.expired > 0, expired)")
        }
    }
}
