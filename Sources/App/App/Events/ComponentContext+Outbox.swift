extension ComponentContext {
    /// Publishes the outbox of a database, for a component with `ComponentStorage.adopted`.
    ///
    /// It sets aside what cannot be published. In a partition, it keeps the events of a key in order when the key moves, and
    /// never holds up a resharding because a broker or subscriber has failed.
    ///
    /// - Parameters:
    ///   - database: a database of this component with `Outbox.migrations` and `Outbox.setAsideMigration`.
    ///   - interval: how long the relay waits once the outbox is empty.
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
        guard let own = database as? ComponentDatabase, own.sharesPoll else { return run([relay]) }
        // A partition has only one relay, and a program with its own tables may lack that of the lock.
        let isShared: Bool =
            partitioning == nil && own.current?.schema.migrations.contains { $0.group == "apus.app" } == true
        relay.schedule = { isDue, pass in
            if !isDue { await own.waitForOutbox() }
            if isShared { try await own.withRelayLock(pass) } else { try await pass() }
        }
        run([relay])
    }
}
