import ApusPrimitives

extension Experiment {
    /// Checks the steady state, applies the fault until its time is over or the steady state breaks, and waits for recovery.
    ///
    /// - Parameter onEvent: called with each event of the report as it happens.
    /// - Throws: the errors of `targets(on:)` and `SupervisorClient.withFault`, or `CancellationError`. The fault is
    ///   removed in any case.
    package func run(
        on supervisor: SupervisorClient, onEvent: @escaping (ExperimentReport.Event) -> Void = { _ in }
    ) async throws -> ExperimentReport {
        let report = ExperimentReport(self, targets: try await targets(on: supervisor))
        return try await ExperimentRun(self, supervisor: supervisor, report: report, onEvent: onEvent).run()
    }
}

private final class ExperimentRun {
    /// Beyond this many events, failed rounds are only counted.
    private static let maxEvents = 200

    private let experiment: Experiment
    private let supervisor: SupervisorClient
    private let onEvent: (ExperimentReport.Event) -> Void
    private let start = ContinuousClock.now
    private var report: ExperimentReport

    init(
        _ experiment: Experiment, supervisor: SupervisorClient, report: ExperimentReport,
        onEvent: @escaping (ExperimentReport.Event) -> Void
    ) {
        (self.experiment, self.supervisor, self.report, self.onEvent) = (experiment, supervisor, report, onEvent)
    }

    func run() async throws -> ExperimentReport {
        if let failure = try await failure(withTargets: true) {
            note("not steady, so no fault is injected: \(failure)")
            return report
        }
        note("steady")
        let held = try await supervisor.withFault(
            experiment.fault, on: report.targets, for: experiment.duration, seed: experiment.seed
        ) {
            note("\(report.fault): \(report.targets.joined(separator: ", "))")
            return try await watch()
        }
        note(held ? "the fault is over" : "the steady state was violated; the fault is removed")
        report.verdict = try await recovers() ? held ? .held : .broke : .notRecovered
        return report
    }

    /// - Returns: whether the steady state held to the end.
    private func watch() async throws -> Bool {
        let end = ContinuousClock.now + experiment.duration
        var failuresInARow = 0
        repeat {
            let failure = try await failure(withTargets: false)
            report.rounds += 1
            failuresInARow = failure == nil ? 0 : failuresInARow + 1
            if let failure {
                report.failedRounds += 1
                if report.events.count < Self.maxEvents { note("failed: \(failure)") }
            }
            if failuresInARow > experiment.tolerance { return false }
            try await Task.sleep(until: min(end, .now + experiment.interval))
        } while ContinuousClock.now < end
        return true
    }

    private func recovers() async throws -> Bool {
        let end = ContinuousClock.now + experiment.recovery
        while let failure = try await failure(withTargets: true) {
            guard ContinuousClock.now < end else {
                note("not recovered after \(experiment.recovery.text): \(failure)")
                return false
            }
            try await Task.sleep(until: min(end, .now + experiment.interval))
        }
        note("steady")
        return true
    }

    /// Runs all checks concurrently, and describes those that failed.
    ///
    /// - Parameter withTargets: whether the targets that still exist must also be ready.
    private func failure(withTargets: Bool) async throws -> String? {
        let services = try await supervisor.services()
        var failures = await withTaskGroup(of: String?.self) { group in
            for check in experiment.steadyState {
                group.addTask { await Self.failure(of: check, among: services).map { "\(check.name): \($0)" } }
            }
            var failures: [String] = []
            for await case let failure? in group { failures.append(failure) }
            return failures.sorted()
        }
        try Task.checkCancellation()
        let targets = services.flatMap(\.instances).filter { withTargets && report.targets.contains($0.name) }
        failures += targets.filter { $0.state != .ready }.map { "\($0.name) is \($0.state)" }
        return failures.isEmpty ? nil : failures.joined(separator: "; ")
    }

    private static func failure(of check: Experiment.Check, among services: [DeployedService]) async -> String? {
        do { return try await check.probe(services).failure(within: check.timeout) } catch {
            return ErrorText.describe(error)
        }
    }

    private func note(_ text: String) {
        let event = ExperimentReport.Event(
            seconds: ((ContinuousClock.now - start).seconds * 1000).rounded() / 1000, text: text)
        report.events.append(event)
        onEvent(event)
    }
}
