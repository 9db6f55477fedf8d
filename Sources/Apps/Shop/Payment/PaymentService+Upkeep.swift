import ApusApp
import ApusResilience
import Logging
import ServiceLifecycle

extension PaymentService {
    /// What an instance does beside answering: forgetting card numbers in time.
    func upkeep(time: TimeSource, logger: Logger) -> [any Service] {
        [
            PeriodicWork(
                name: "deleting expired cards",
                pause: { .milliseconds(self.tunables[PaymentTunable.sweepMilliseconds]) }, time: time, logger: logger,
                work: { try await self.sweep() })
        ]
    }
}
