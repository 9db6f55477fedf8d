import ApusObservability
import ApusSQL

/// Keeps a run from crashing its process, or from losing its claim, without end.
struct CrashGuard: Sendable {
    private let log: CrashLog
    private let noun: String
    private let id: String
    private var history = CrashLog.History()

    /// Why the driver must park the run instead of executing it; nil if it may run.
    var parkingReason: String? { history.parkingReason }

    /// Creates the guard of a claim. It reads the log only for a run that has lost a claim, as each crash makes it do.
    init(of claim: RunClaim, in log: CrashLog, noun: String) async {
        self.log = log
        self.noun = noun
        id = claim.id
        guard claim.lostClaims > 0 else { return }
        history = await log.history(of: "\(noun) \(id)")
        guard history.parkingReason == nil, claim.lostClaims >= claim.maxLostClaims else { return }
        // The work that has trapped is parked for that, and the runs that it has interrupted are not to blame.
        guard await claim.lostClaims - log.countOfTraps() >= claim.maxLostClaims else { return }
        history.parkingReason =
            "parked after \(claim.lostClaims) attempts that lost their claims: each time, the process was killed, froze "
            + "or could not reach its database"
    }

    /// Returns the scope for a part of the run. If the process traps in it, the log names `place`, as in "the step pay".
    func scope(in place: @escaping @autoclosure @Sendable () -> String) -> CrashScope? {
        log.scope(isSuspect: history.isSuspect) { [noun, id] in ("\(noun) \(id)", place()) }
    }

    /// Resets the count of a run that has been parked, so that it starts afresh when an operator resumes it.
    func forget() async { await log.forget("\(noun) \(id)") }
}
