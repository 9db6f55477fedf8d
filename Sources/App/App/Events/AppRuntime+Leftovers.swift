import ServiceLifecycle

extension AppRuntime {
    /// Logs once which stored events this version neither sends nor reads, such as those of a former name that is not declared.
    var leftoverReport: any Service {
        ClosureService {
            await cancelWhenGracefulShutdown {
                await reportOutboxes()
                await reportQueues()
            }
            try? await gracefulShutdown()
        }
    }

    private func reportOutboxes() async {
        for component in settings.instances.map(\.component) {
            // The relay reports a database that fails.
            guard let database = data.databases(of: component).first,
                let backlog = try? await Outbox.backlog(in: database)
            else { continue }
            for (topic, count) in backlog where !subscriptions.contains(where: { $0.topic.name == topic }) {
                logger.warning(
                    "an event in the outbox has no subscriber in this version",
                    metadata: ["component": "\(component)", "event": "\(topic)", "events": "\(count)"])
            }
        }
    }

    private func reportQueues() async {
        var inspector = EventInspector(
            brokers: eventLogs.map { ($0.instance.id, $0.broker) },
            isShared: (events as? SharedBroker)?.servesOthers == true,
            subscriptions: subscriptions, components: componentNames)
        if events is SharedBroker { inspector.brokers = await events.current() }
        for queue in await inspector.queues().queues
        where !queue.isSubscribed && queue.status.lag + queue.status.deadLetters > 0 {
            logger.warning(
                "events wait for a subscription that this version lacks",
                metadata: [
                    "subscriber": "\(queue.status.name)", "event": "\(queue.event)", "waiting": "\(queue.status.lag)",
                    "dead_letters": "\(queue.status.deadLetters)",
                ])
        }
        // Such a log is not opened here, because that would keep another version from starting.
        for id in EventLog.instanceIDs(in: settings.data.directory)
        where !subscriptions.contains(where: { id.hasPrefix("\($0.group.name)-") }) {
            logger.warning(
                "no subscriber of this version reads a message log; `events list` shows what is left in it",
                metadata: ["directory": "\(DataDirectory.messages)/\(id)"])
        }
    }
}
