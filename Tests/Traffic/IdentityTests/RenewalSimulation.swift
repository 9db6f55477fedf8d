import ApusPrimitives
import Foundation
import HeapModule

@testable import ApusIdentity

/// Workloads and authorities of one cluster on the real `RenewalSchedule`, `AuthorityMachine` and `Trust`, from one seed.
///
/// All workloads start in one minute, every clock is off by up to ten minutes, and the root is rolled over after an hour. A root is
/// one byte here, and its intermediate the same byte.
struct RenewalSimulation {
    enum Faults: CaseIterable {
        case none
        /// Individual authorities crash, or are partitioned from the store.
        case some
        /// In addition, all authorities are twice unavailable for longer than half a certificate lifetime.
        case all
    }

    struct Outcome: Equatable {
        var violations: [String] = []
        /// The number of times that a check found a workload's certificate expired by some clock.
        var lapses = 0
        /// The most requests in one second, after the start.
        var peak = 0
        var renewals = 0
        /// The fewest workloads that got a certificate in any whole hour.
        var leastRenewedInAnHour = Int.max
        var lapsesAtTheEnd = 0
        var roots: [Data] = []
    }

    private struct Workload {
        var schedule: RenewalSchedule
        var held: (valid: ClosedRange<Int64>, signer: UInt8, roots: Set<UInt8>)?
        var renewedAt: Int64 = 0
    }

    private struct Authority {
        var machine = AuthorityMachine()
        let clockError: Int64
        var downUntil: Int64 = 0
        var partitionedUntil: Int64 = 0
    }

    private struct Wakeup: Comparable {
        let due: MonotonicTime
        let workload: Int

        static func < (left: Wakeup, right: Wakeup) -> Bool { (left.due, left.workload) < (right.due, right.workload) }
    }

    private static let hour: Int64 = 3600
    private static let maxClockError: Int64 = 600
    /// The last time at which a fault can begin. Afterwards the rollover has time to end.
    private static let lastFault = 6 * hour
    private static let end = 14 * hour

    /// An injected bug: the rollover advances after this many seconds, regardless of the authorities.
    var impatience: Int64?
    private let faults: Faults
    private var random: SeededRandom
    private var stored = Trust(domain: "test", lifeSeconds: hour, root: Data([1]), signer: signer(1))
    private var authorities: [Authority] = []
    private var workloads: [Workload] = []
    private var wakeups = Heap<Wakeup>()
    private var blackouts: [Int64] = []
    private var outcome = Outcome()
    private var second: Int64 = 0

    init(workloads count: Int, faults: Faults, seed: UInt64) {
        (self.faults, random) = (faults, SeededRandom(seed: seed))
        // Start with the worst case: the maximum clock error, in both directions.
        for error in [-Self.maxClockError, Self.maxClockError, 0] { authorities.append(Authority(clockError: error)) }
        for index in 0..<count {
            let start = MonotonicTime.zero + .milliseconds(Int.random(in: 0..<60_000, using: &random))
            workloads.append(Workload(schedule: RenewalSchedule(at: start)))
            wakeups.insert(Wakeup(due: start, workload: index))
        }
        if faults == .all { for _ in 0..<2 { blackouts.append(.random(in: 600..<Self.lastFault, using: &random)) } }
    }

    private static func signer(_ root: UInt8) -> Trust.Signer {
        Trust.Signer(certificate: Data([root]), sealedKey: Data())
    }

    private var now: MonotonicTime { .zero + .seconds(second) }

    mutating func run() throws -> Outcome {
        while second < Self.end {
            second += 1
            if second == Self.hour { try stored.publish(root: Data([2]), signer: Self.signer(2)) }
            if let impatience, second > Self.hour, second % impatience == 0 { stored.advance() }
            if blackouts.contains(second) {
                let length = Int64.random(in: Self.hour / 2...Self.hour * 3 / 2, using: &random)
                for index in authorities.indices { crash(index, for: length) }
            }
            if second % 60 == 0 { injectFault() }
            if second % 5 == 0 { for index in authorities.indices { poll(index) } }
            serveRequests()
            if second % 120 == 0 { check() }
        }
        outcome.roots = stored.roots
        return outcome
    }

    private mutating func crash(_ index: Int, for seconds: Int64) {
        authorities[index].machine = AuthorityMachine()
        authorities[index].downUntil = max(authorities[index].downUntil, second + seconds)
    }

    /// The last authority is spared, so that one always serves.
    private mutating func injectFault() {
        guard faults != .none, second < Self.lastFault, Int.random(in: 0..<40, using: &random) == 0 else { return }
        let (index, length) = (
            Int.random(in: 0...1, using: &random), Int64.random(in: 1...2 * Self.hour, using: &random)
        )
        if Bool.random(using: &random) {
            crash(index, for: length)
        } else {
            authorities[index].partitionedUntil = second + length
        }
    }

    private mutating func poll(_ index: Int) {
        guard second >= max(authorities[index].downUntil, authorities[index].partitionedUntil) else { return }
        authorities[index].machine.read(stored, started: now, completed: now)
        if authorities[index].machine.due(at: now) == stored { stored.advance() }
    }

    private mutating func serveRequests() {
        var requests = 0
        while let turn = wakeups.min, turn.due <= now {
            wakeups.removeMin()
            requests += 1
            if !renew(turn.workload) { workloads[turn.workload].schedule.failed(at: now, using: &random) }
            wakeups.insert(Wakeup(due: workloads[turn.workload].schedule.due, workload: turn.workload))
        }
        if second > 120 { outcome.peak = max(outcome.peak, requests) }
    }

    private mutating func renew(_ index: Int) -> Bool {
        for authority in authorities.indices.shuffled(using: &random) where second >= authorities[authority].downUntil {
            poll(authority)
            guard let trust = authorities[authority].machine.signing(at: now) else { continue }
            let (signer, roots) = (trust.signer.certificate[0], Set(trust.roots.map { $0[0] }))
            // The workload verifies the authority, and the authority the certificate.
            if let held = workloads[index].held, !held.roots.contains(signer) || !roots.contains(held.signer) {
                continue
            }
            workloads[index].held = (trust.validity(at: second + authorities[authority].clockError), signer, roots)
            workloads[index].schedule.received(life: trust.life, left: trust.life, at: now, using: &random)
            workloads[index].renewedAt = second
            outcome.renewals += 1
            return true
        }
        return false
    }

    /// Any two workloads whose certificates are valid by some clock have each other's root.
    private mutating func check() {
        let (slow, fast) = (second - Self.maxClockError, second + Self.maxClockError)
        var (signers, trustedByAll, lapses, renewed) = (Set<UInt8>(), Set<UInt8>([1, 2]), 0, 0)
        for workload in workloads {
            guard let held = workload.held else { continue }
            if !held.valid.contains(slow) || !held.valid.contains(fast) { lapses += 1 }
            if second - workload.renewedAt < Self.hour { renewed += 1 }
            guard held.valid.upperBound >= slow else { continue }
            signers.insert(held.signer)
            if held.roots.count == 1 { trustedByAll.formIntersection(held.roots) }
        }
        if !signers.isSubset(of: trustedByAll) {
            outcome.violations.append(
                "at \(second) s roots \(signers.sorted()) sign, and all trust \(trustedByAll.sorted())")
        }
        (outcome.lapses, outcome.lapsesAtTheEnd) = (outcome.lapses + lapses, lapses)
        outcome.leastRenewedInAnHour = min(outcome.leastRenewedInAnHour, renewed)
    }
}
