import ApusPostgresBroker
import ApusPrimitives

extension ComponentContext {
    /// Publishes the outbox of a database, for a component with `ComponentStorage.adopted`.
    ///
    /// It sets aside what cannot be published. In a partition, it keeps the events of a key in order when the key moves, and
    /// never holds up a resharding because a broker or subscriber has failed.
    ///
    /// - Parameters:
    ///   - database: a database of this component with `Outbox.migrations` and `Outbox.setAsideMigration`.
    ///   - interval: how soon the relay looks for events that no commit of this process has announced.
    public func relayOutbox(of database: any SQLDatabase, every interval: Duration = .milliseconds(100)) {
        guard let runtime = environment.runtime() else { return }
        let partitioning: OutboxRelay.Partitioning? = runtime.partition.map { partition in
            OutboxRelay.Partitioning(
                first: partition.number == 1 ? nil : storedDatabases.first,
                waitForEarlierMessages: { try await partition.waitForEarlierEvents() },
                version: {
                    let catalog: PartitionCatalog = partition.set.catalog
                    return catalog.isResharding || partition.isMoving ? nil : catalog.version
                })
        }
        var relay = OutboxRelay(
            from: database, settingAside: SetAsideLimits(), partitioning: partitioning, interval: interval,
            logger: logger
        ) { [events = runtime.events] messages, topic in
            try events.checkHasSubscriber(of: topic)
            try await events.publish(messages, to: topic)
        }
        if let own = database as? ComponentDatabase { relay.link = link(to: own, in: runtime) }
        run([relay])
    }

    private func link(to database: ComponentDatabase, in runtime: AppRuntime) -> OutboxRelay.Link {
        // A program with its own tables may lack that of the lock.
        let locks: Bool =
            database.sharesPoll && database.current?.schema.migrations.contains { $0.group == "apus.app" } == true
        let shared: SharedBroker? = runtime.events as? SharedBroker
        let brokerLocation: DataLocation? = (shared?.broker as? PostgresBroker).map { .server($0.address) }
        return OutboxRelay.Link(
            feed: database.outboxFeed,
            wait: { [transients] interval in
                await database.waitForOutbox(pollingAfter: interval)
                // An event often announces that a series of transient messages is complete, so it must not overtake them.
                await transients.withLock { $0 }?.flush()
            },
            exclusively: { pass in
                if locks { return try await database.withRelayLock(pass) }
                try await pass()
                return true
            },
            sharedSchema: { database.current.flatMap { $0.location == brokerLocation ? $0.namespace : nil } },
            transfer: { try await shared?.take($0) ?? false })
    }
}
