import ApusCoordination
import ApusDeployment
import ApusHealing
import ApusKV
import ApusPrimitives
import ApusStorage
import Foundation
import Logging
import ServiceLifecycle

extension Healer: Service {
    private static let interval = Duration.seconds(1)
    /// How long the healer waits for its sources at startup, so that a system that starts with it is not an incident.
    private static let startTimeout = Duration.seconds(30)

    /// Runs until cancellation or shutdown. Active remediations stay, for the next healer to revert when due.
    package func run() async {
        await cancelWhenGracefulShutdown { [self] in
            await withDiscardingTaskGroup { tasks in
                if let directory { tasks.addTask { try? await directory.run() } }
                tasks.addTask {
                    while (try? await Task.sleep(for: Self.interval / 2)) != nil { self.publishNotices() }
                }
                let timeline = ChangeFollower(runner.changeManager)
                tasks.addTask { await timeline.run() }
                await watch(timeline, tasks: &tasks)
            }
        }
        await ownStore?.close()
    }

    private func watch(_ timeline: ChangeFollower, tasks: inout DiscardingTaskGroup) async {
        var observer = SystemObserver(
            telemetry: telemetry, deployment: runner.deployment, directory: directory, timeline: timeline,
            store: runner.registry)
        var detectors = DetectorStore(folder: log.installation.folder, logger: logger)
        observer.judge = await detectors.load(at: now)
        var shift = HealerShift(self)
        var (next, startDeadline) = (ContinuousClock.now, Optional(ContinuousClock.now + Self.startTimeout))
        while (try? await Task.sleep(until: next)) != nil {
            var (view, symptoms) = await observer.observe()
            report(isTelemetryLate: observer.isTelemetryLate)
            if let failure = await shift.refresh() { view.blindness = view.blindness ?? failure }
            guard !Task.isCancelled else { break }
            if view.blindness == nil || startDeadline.map({ $0 < .now }) == true { startDeadline = nil }
            if startDeadline == nil { await shift.step(symptoms, in: view) }
            detectors.saveIfDue(observer.judge, at: .now, in: &tasks)
            next = max(next + Self.interval, .now + Self.interval / 4)
        }
        await detectors.save(observer.judge)
    }
}

/// Drives one healer's state machine, and keeps it in sync with the stored ledger.
private struct HealerShift {
    private static let stepTimeout = Duration.seconds(10)

    private let healer: Healer
    private let name: String = UUID().uuidString
    private var playbooks: [Playbook]
    private var machine: HealingMachine
    /// While the store is down, the machine's ledger is ahead of this one by observations, but never by an action.
    private var stored = HealingLedger()
    private var revision: Revision?
    private var hasWriteFailed = false

    init(_ healer: Healer) {
        self.healer = healer
        playbooks = healer.playbooks
        machine = HealingMachine(name: name, level: healer.level, playbooks: playbooks)
    }

    /// Loads the changes that another healer or a person's approval has made to the ledger.
    ///
    /// - Returns: the reason why the ledger is unreliable, or nil.
    mutating func refresh() async -> String? {
        do {
            if let (ledger, revision) = try await healer.ledgers.read(unlessAt: revision) {
                if self.revision == nil || ledger.incidents.map(\.number) != stored.incidents.map(\.number) {
                    let finished = try await healer.ledgers.finishedIncidents()
                    healer.stories.withLock { $0.finished = finished }
                }
                (machine.ledger, stored, self.revision) = (ledger, ledger, revision)
                healer.stories.withLock { $0.current = ledger.incidents }
            }
            return hasWriteFailed ? "the healer's state cannot be stored" : nil
        } catch {
            return (error as? HealerError)?.description ?? "the healer's state cannot be read"
        }
    }

    mutating func step(_ symptoms: [Symptom], in view: SystemView) async {
        let before = machine.ledger
        if playbooks != healer.playbooks {
            playbooks = healer.playbooks
            machine = HealingMachine(name: name, level: healer.level, playbooks: playbooks, ledger: before)
        }
        guard let order = machine.step(symptoms, in: view) else {
            await keep(after: before, isNeeded: false)
            return
        }
        guard await keep(after: before, isNeeded: true) else { return }
        var failure: String?
        do {
            for step in order.steps {
                guard healer.now <= order.notAfter else { throw HealerError("the healer was stalled") }
                try await withTimeLimit(Self.stepTimeout) { [runner = healer.runner] in
                    try await runner.run(step, reason: "incident \(order.incident)")
                }
            }
        } catch {
            // The next healer finds the remediation under verification, and evaluates it.
            guard !Task.isCancelled else { return }
            failure = String(ErrorText.describe(error).prefix(300))
        }
        let acted = machine.ledger
        machine.finished(order, failure: failure, at: healer.now)
        await keep(after: acted, isNeeded: false)
    }

    /// Stores the ledger, and logs its new events.
    ///
    /// - Parameter isNeeded: whether to discard the changes if the write fails.
    /// - Returns: whether the ledger is stored.
    @discardableResult
    private mutating func keep(after before: HealingLedger, isNeeded: Bool) async -> Bool {
        guard machine.ledger != stored else {
            hasWriteFailed = false
            return true
        }
        let updated = machine.ledger.incidents
        var (ledger, isOvertaken) = (machine.ledger, false)
        let finished = ledger.takeFinished()
        do {
            guard let revision else { throw HealerError("it has not been read yet") }
            if let written = try await healer.ledgers.write(ledger, finished: finished, over: revision) {
                (machine.ledger, stored, self.revision) = (ledger, ledger, written)
                healer.stories.withLock {
                    $0.finished = ($0.finished + finished).sorted { $0.number < $1.number }.suffix(
                        LedgerStore.keptIncidents)
                }
            } else {
                isOvertaken = true
            }
            hasWriteFailed = false
        } catch {
            if !hasWriteFailed {
                healer.logger.error("cannot store the healer's state", metadata: ["error": "\(error)"])
            }
            hasWriteFailed = true
        }
        guard !isOvertaken, !(hasWriteFailed && isNeeded) else {
            machine.ledger = before
            return false
        }
        healer.stories.withLock { [current = machine.ledger.incidents] in $0.current = current }
        await healer.log.record(updated, after: before.incidents)
        return !hasWriteFailed
    }
}
