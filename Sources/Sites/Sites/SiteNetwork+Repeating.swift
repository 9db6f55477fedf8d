import ApusRPC
import ApusRuntime

extension SiteNetwork {
    func repeatingWhileActive(_ what: String, every interval: Duration? = nil, _ work: () async throws -> Void) async {
        let gate: SiteActivity.Gate = activity.makeGate()
        await repeating(what, every: interval) { try await gate.run(work) }
    }

    /// Repeats `work` until the task is cancelled, and logs when it starts failing and when it recovers. No backoff is
    /// needed: while a site is unreachable, calls to it fail locally, without any network traffic.
    func repeating(_ what: String, every interval: Duration? = nil, _ work: () async throws -> Void) async {
        let task = PeriodicTask(what, time: time, logger: logger) { [settings] _ in interval ?? settings.interval }
        // Do not log a 503, which means that a site is unavailable: `LinkProber` has already logged the reason.
        await task.run(work, ignoring: { ($0 as? Problem)?.status == 503 })
    }
}
