import ApusRPC
import ApusResilience
import Logging

extension SiteNetwork {
    /// Does `work` with pauses until the task is cancelled, and logs when it begins and ceases to fail. There is no back-off: a call
    /// to an unreachable site fails without a packet.
    func repeating(_ what: String, every interval: Duration? = nil, _ work: () async throws -> Void) async {
        var isFailing = false
        while !Task.isCancelled {
            do {
                try await work()
                if isFailing { logger.info("\(what) works again") }
                isFailing = false
            } catch let problem as Problem where problem.status == 503 {
                // The probes have said why.
            } catch {
                if !isFailing, !Task.isCancelled {
                    logger.warning("\(what) failed; retrying", metadata: ["error": "\(error)"])
                }
                isFailing = true
            }
            try? await time.sleep(for: interval ?? settings.interval)
        }
    }
}
