import ApusCoordination
import ApusPrimitives
import ServiceLifecycle

extension AppRuntime {
    /// Runs a subscriber of an instance, and offers its unreadable messages to the other instances of the component.
    ///
    /// With embedded logs, each instance reads only its own. It joins the log of another instance while that one announces
    /// messages that it cannot read.
    ///
    /// - Throws: as `Subscriber.run`.
    private func run(_ subscriber: Subscriber, of instance: ComponentInstance) async throws {
        guard settings.controlPlane != nil, let logs = events as? RegisteredLogs,
            let own = eventLogs.first(where: { $0.instance == instance })
        else { return try await subscriber.run() }
        try await withThrowingDiscardingTaskGroup { tasks in
            tasks.addTask { await logs.share(subscriber, of: own) }
            try await subscriber.run()
        }
    }

    func subscribers(of context: ComponentContext) throws -> [any Service] {
        try context.parts.handlers.map { handler in
            let broker: any MessageBroker = try broker(of: context.instance)
            let subscriber: Subscriber = subscriber(for: handler, of: context, on: broker)
            let service: any Service = handler.subscription.service(on: broker, logger: logger) {
                try await run(subscriber, of: context.instance)
            }
            // A whole batch would fail for a peer that starts a moment later.
            return handler.batch == nil ? service : context.afterPeers(service)
        }
    }

    private func subscriber(for handler: EventHandler, of context: ComponentContext, on broker: any MessageBroker)
        -> Subscriber
    {
        let group: ConsumerGroup = handler.subscription.group
        let crashes: CrashLog? = context.crashLog
        guard let batch = handler.batch else {
            let handle: @Sendable (Delivery) async throws -> Void = context.countingCrashes(of: handler)
            var subscriber = Subscriber(
                group, on: broker, concurrency: handler.concurrency, logger: logger, handler: handle)
            if let sequence = handler.sequence {
                subscriber.sequenceHandler = { deliveries in
                    let messages: [Message] = deliveries.map(\.message)
                    guard let crashes else { return try await sequence(messages) }
                    return try await crashes.guarding(deliveries, of: group) { try await sequence(messages) }
                }
            }
            return subscriber.probing(with: handler.probe)
        }
        return Subscriber(group, on: broker, maxBatchSize: batch.maxSize, logger: logger) { deliveries in
            let messages: [Message] = deliveries.map(\.message)
            let isRepeated: Bool = deliveries.contains { $0.attempt > 1 }
            return try await RepeatedWork.run(if: isRepeated) { () async throws -> [Int: any Error] in
                guard let crashes else { return try await batch.handle(messages) }
                return try await crashes.guarding(deliveries, of: group) { try await batch.handle(messages) }
            }
        }
    }
}

extension RegisteredLogs {
    private static let sharingInterval: Duration = .seconds(1)

    /// Runs until graceful shutdown or cancellation.
    fileprivate func share(_ subscriber: Subscriber, of own: EventLog) async {
        let topic: String = subscriber.topic
        let needsHelp: @Sendable (ServiceInstance) -> Bool = { log in
            guard log.id != own.instance.id, let announced = EventLog.Announcement(log) else { return false }
            return announced.component == own.instance.component && announced.unreadable.contains(topic)
        }
        let joined: Locked<Set<String>> = Locked([])
        await withDiscardingTaskGroup { tasks in
            while !Task.isCancelled, !Task.isShuttingDownGracefully {
                for (log, broker) in await registered() where needsHelp(log) {
                    guard joined.withLock({ $0.insert(log.id).inserted }) else { continue }
                    tasks.addTask {
                        // After a failure, the next iteration joins again.
                        try? await subscriber.assist(on: broker) {
                            directory.instances(of: EventLog.service).contains { $0.id == log.id && needsHelp($0) }
                        }
                        joined.withLock { _ = $0.remove(log.id) }
                    }
                }
                try? await cancelWhenGracefulShutdown {
                    try? await own.announce(topic, isUnreadable: subscriber.hasUnreadableMessages)
                    try await Task.sleep(for: Self.sharingInterval)
                }
            }
        }
    }
}
