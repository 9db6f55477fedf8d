import ApusPrimitives
import ApusPromQL
import ApusResilience
import ApusRuntime
import Logging
import Metrics
import ServiceLifecycle

extension AlertService: Service {
    private static let tick = Duration.milliseconds(100)
    private static let changesTimeout = Duration.seconds(2)
    private static let recordTimeout = Duration.seconds(10)
    /// The file is written this often even without changes, so that a restart can measure the downtime.
    private static let refresh = Duration.seconds(300)
    /// Queries read files and use CPU, so they run serially and off the cooperative thread pool.
    private static let evaluator = BlockingQueue("apus.alerts.rules")

    /// Runs until it is cancelled or shut down. No failure of a rule, a receiver or the disk ends it.
    package func run() async {
        await cancelWhenGracefulShutdown { [self] in
            await withDiscardingTaskGroup { tasks in
                tasks.addTask { await self.evaluateGroups() }
                tasks.addTask { await self.saveRepeatedly() }
                while (try? await Task.sleep(for: Self.tick)) != nil {
                    for notice in state.withLock({ $0.flush(at: Self.now) }) {
                        tasks.addTask { await self.deliver(notice) }
                    }
                }
            }
        }
        await save()
    }

    /// Starts over whenever the rules are replaced.
    private func evaluateGroups() async {
        while !Task.isCancelled {
            let (groups, generation) = state.withLock { ($0.groups, $0.generation) }
            await withDiscardingTaskGroup { tasks in
                for (index, machine) in groups.enumerated() {
                    tasks.addTask { await self.evaluateRepeatedly(machine, index: index, generation: generation) }
                }
                while state.withLock({ $0.generation }) == generation, (try? await Task.sleep(for: Self.tick)) != nil {}
                tasks.cancelAll()
            }
        }
    }

    private func evaluateRepeatedly(_ machine: GroupMachine, index: Int, generation: Int) async {
        let interval = Duration.milliseconds(max(1, machine.group.interval ?? settings.intervalMilliseconds))
        // After a restart, wait one interval for data, or the restored alerts would be resolved.
        let isRestored: Bool = machine.rules.contains { !$0.alerts.isEmpty && $0.evaluatedAt == nil }
        var next = ContinuousClock.now + (isRestored ? interval : .zero)
        while (try? await Task.sleep(until: next)) != nil {
            await evaluate(index, generation: generation)
            next = max(next + interval, .now)
        }
    }

    private func evaluate(_ index: Int, generation: Int) async {
        guard let before = state.withLock({ $0.generation == generation ? $0.groups[index] : nil }) else { return }
        var (machine, series, resolved, now) = await Self.evaluator.perform { [self] in
            var (machine, scope) = (
                before, TemplateScope(source: source, time: Self.now, externalURL: settings.externalURL)
            )
            scope.engine.subqueryStepMilliseconds = settings.intervalMilliseconds
            scope.engine.version = settings.promQLVersion
            let outcome = machine.evaluate(in: scope)
            return (machine, outcome.series, outcome.resolved, scope.time)
        }
        for rule in machine.rules.indices {
            report(machine.rules[rule], before: before.rules[rule].error)
            machine.rules[rule].alerts = await explained(machine.rules[rule].alerts, firedAt: now)
        }
        for alert in resolved { logger.notice("alert resolved", metadata: ["alert": "\(alert.labels)"]) }
        let isCurrent: Bool = state.withLock { [machine, resolved, now] in
            guard $0.generation == generation else { return false }
            $0.evaluated(machine, index: index, resolved: resolved, at: now)
            return true
        }
        if isCurrent { await store(series, of: machine.group.name) }
    }

    func store(_ series: [Series], of group: String) async {
        guard !series.isEmpty else { return }
        do {
            try await Deadline.within(Self.recordTimeout) { [series] in
                try await record(series)
            }
        } catch {
            logger.warning(
                "the series of rules were not stored",
                metadata: ["group": "\(group)", "error": "\(ErrorText.describe(error))"])
        }
    }

    private func report(_ machine: RuleMachine, before: String?) {
        guard let error = machine.error else { return }
        Counter(label: "apus_rule_failures_total").increment()
        guard before == nil else { return }
        logger.error(
            "rule evaluation failed",
            metadata: ["rule": "\(machine.rule.name)", "at": "\(machine.rule.origin)", "error": "\(error)"])
    }

    /// Attaches the preceding changes to the alerts that have just fired.
    private func explained(_ alerts: [Alert], firedAt now: Int64) async -> [Alert] {
        let window = settings.changeWindowMilliseconds
        guard let earliest = alerts.filter({ $0.firedAt == now }).map(\.activeAt).min() else { return alerts }
        var all: [RecentChange] = []
        do {
            all = try await Deadline.within(Self.changesTimeout) {
                try await changes(earliest - window, now)
            }.sorted { $0.time > $1.time }
        } catch {
            logger.warning("recent changes could not be listed", metadata: ["error": "\(ErrorText.describe(error))"])
        }
        return alerts.map { alert in
            guard alert.firedAt == now else { return alert }
            var alert = alert
            alert.changes = Array(
                all.filter { (alert.activeAt - window...now).contains($0.time) }.prefix(AlertSettings.maxChanges))
            logger.warning("alert firing", metadata: ["alert": "\(alert.labels)", "value": "\(alert.value)"])
            return alert
        }
    }

    private func deliver(_ notice: Notice) async {
        let name = notice.integration.name
        let progress: MailProgress = MailProgress(notice, logger: logger)
        var failure: String?
        var isRejected: Bool = false
        do {
            async let _ = detachIfSlow(notice)
            try await notice.integration.deliver(
                NoticeMessage(notice, externalURL: settings.externalURL), progress: progress, retry: settings.retry)
        } catch {
            guard !Task.isCancelled else {
                // The recipients that have the mail must not get it again after the restart.
                return state.withLock { $0.notices.finished(notice, failed: progress.pending, at: Self.now) }
            }
            failure = ErrorText.describe(error)
            isRejected = (error as? Integration.Failure)?.isFinal == true
            logger.error(
                "notification failed", metadata: ["receiver": "\(name)", "error": "\(ErrorText.describe(error))"])
        }
        Counter(
            label: "apus_alert_notices_total",
            dimensions: [("receiver", name), ("outcome", failure == nil ? "delivered" : "failed")]
        ).increment()
        let status = DeliveryStatus(receiver: name, time: Self.now, error: failure)
        state.withLock {
            $0.notices.finished(
                notice, failed: status.error == nil ? [] : progress.pending, isRejected: isRejected, at: status.time)
            ($0.deliveries[name], $0.isUnsaved) = (status, true)
        }
    }

    /// A mail server may take ten minutes to accept a mail, for which other receivers must not wait.
    private func detachIfSlow(_ notice: Notice) async {
        guard notice.integration.isMail, (try? await Task.sleep(for: notice.integration.timeout)) != nil else { return }
        state.withLock { $0.notices.detach(notice) }
    }

    private func saveRepeatedly() async {
        var last = ContinuousClock.now
        while (try? await Task.sleep(for: .seconds(1))) != nil {
            guard state.withLock({ $0.isUnsaved }) || last + Self.refresh < .now else { continue }
            last = .now
            await save()
        }
    }

    private func save() async {
        do {
            try await folder.serially { [self] in
                let saved = state.withLock {
                    $0.isUnsaved = false
                    return $0.saved(at: Self.now)
                }
                try folder.write(saved, to: Self.stateFile)
            }
        } catch {
            state.withLock { $0.isUnsaved = true }
            logger.error("the alerts were not saved", metadata: ["error": "\(error)"])
        }
    }
}
