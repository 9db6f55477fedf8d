import ApusChannels
import ApusPrimitives
import Foundation

/// Keeps this process in the `OwnerRoster`, and stops it if the data is in use with another control plane.
final class OwnerHeartbeat: Sendable {
    private struct State {
        var report: OwnerReport
        /// Sent and replaced when the report should be stored early.
        var change: Signal<Void> = Signal()
        var lastBeat: ContinuousClock.Instant = .now
    }

    private static let pollInterval: Duration = .milliseconds(250)
    /// Polls are counted instead of timed, because no rival can write while the database keeps this process waiting.
    private static let pollsUntilDead: Int = Int(OwnerRoster.maxSilence / pollInterval)
    private static let callTimeout: Duration = .seconds(2)

    private let set: PartitionSet
    private let roster: OwnerRoster
    private let leases: OwnerLeases
    private let logger: Logger
    private let state: Locked<State>

    init(of set: PartitionSet, leases: OwnerLeases, process: String, logger: Logger) {
        self.set = set
        self.leases = leases
        self.logger = logger
        roster = OwnerRoster(set: set)
        var name = [UInt8](repeating: 0, count: 256)
        gethostname(&name, 255)
        let host = String(decoding: name.prefix { $0 != 0 }, as: UTF8.self)
        state = Locked(State(report: OwnerReport(process: process, host: host, isEmbedded: leases.isEmbedded)))
    }

    private var report: OwnerReport { state.withLock { $0.report } }

    /// Returns when this process may take partitions. It waits for an unavailable database or control plane.
    ///
    /// - Throws: `AppError` if a process with another control plane is alive; `CancellationError`.
    func join() async throws {
        var outage = Outage("check for other owners of the partitions", logger: logger)
        while true {
            do {
                try await enter(isStarting: true)
                return outage.end()
            } catch {
                try Task.checkCancellation()
                if error is AppError { throw error }
                try await outage.pause(after: error)
            }
        }
    }

    /// Stores heartbeats until the task is cancelled.
    ///
    /// - Throws: `AppError` if processes with another control plane have taken over while this one was silent.
    func run() async throws {
        var outage = Outage("store the heartbeat of this process", logger: logger)
        while !Task.isCancelled {
            let change: Signal<Void> = state.withLock { $0.change }
            do {
                if try await !beat() { try await enter(isStarting: false) }
                outage.end()
            } catch {
                if error is AppError { throw error }
                if !Task.isCancelled { outage.note(error) }
            }
            _ = try? await Deadline.within(OwnerRoster.interval) { try await change.value }
        }
    }

    /// Throws if this process was taken for dead. An unavailable roster prevents no takeover, since it admits no rival either.
    func confirm() async throws {
        guard state.withLock({ ContinuousClock.now - $0.lastBeat > OwnerRoster.maxSilence / 2 }),
            (try? await Deadline.within(OwnerRoster.interval) { try await self.beat() }) == false
        else { return }
        throw AppError("the process was taken for dead, and has to check for other owners first")
    }

    func leave() async { try? await Deadline.within(Self.callTimeout) { try await self.roster.leave() } }

    /// Reads the identity of the control plane, which changes when that is wiped.
    func identify() async throws {
        var identity: String = try await Deadline.within(Self.callTimeout) { try await self.leases.identity() }
        // A copy of the data directory is another control plane.
        if leases.isEmbedded { identity += "@\(report.host):\(DataLocation.directory(set.settings.directory))" }
        update { $0.controlPlane = identity }
    }

    func update(_ body: (inout OwnerReport) -> Void) {
        let change: Signal<Void>? = state.withLock { state in
            let old: OwnerReport = state.report
            body(&state.report)
            return state.report == old ? nil : exchange(&state.change, with: Signal())
        }
        change?.send()
    }

    private func beat() async throws -> Bool {
        let start = ContinuousClock.now
        guard try await roster.beat(report) else { return false }
        state.withLock { $0.lastBeat = start }
        return true
    }

    /// Watches the rivals, if there are any, until they prove to be dead or alive.
    private func enter(isStarting: Bool) async throws {
        var first: [OwnerRoster.Entry] = []
        for poll in 0... {
            try await identify()
            let own: OwnerReport = report
            let isLast: Bool = poll >= Self.pollsUntilDead
            let rivals = try await roster.enter(own, dead: isLast ? first : [], isStarting: isStarting)
            if rivals.isEmpty { break }
            if poll == 0 { first = rivals }
            // After a shared control plane was wiped, its processes need a moment to learn its new identity.
            if let rival = rivals.first(where: { !first.contains($0) }),
                isLast || own.isEmbedded || rival.report?.isEmbedded == true
            {
                throw conflict(with: rival.report ?? rivals.first?.report)
            }
            try await Task.sleep(for: Self.pollInterval)
        }
        state.withLock { $0.lastBeat = .now }
    }

    private func conflict(with rival: OwnerReport?) -> AppError {
        let setting: String = set.layout.terms.controlPlaneSetting
        let fact: String = "\(rival?.label ?? "another process") is running this \(set.layout.terms.deployment)"
        if rival?.isEmbedded == true {
            return AppError(
                "\(fact) without \(setting); stop it, and then start all processes with the same \(setting)")
        }
        return AppError(
            leases.isEmbedded
                ? "\(fact), and this process cannot see it because \(setting) is not set; give all processes the same \(setting)"
                : "\(fact) with another control plane; give all processes the same \(setting), and stop them all to change it"
        )
    }
}
