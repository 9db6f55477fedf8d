import ApusPrimitives

@testable import ApusTransactions

/// The runners, the work and the faults that a seed gives a `SchedulerSimulation`. All times are in milliseconds.
struct SchedulerScenario {
    enum Shape: CaseIterable {
        /// A few tenants and priorities, under any limits and pauses.
        case mixed
        /// A backlog of one tenant that lasts for most of a minute, with a trickle of other runs beside it.
        case flood
        /// More tenants than a rotation holds.
        case crowd
        /// Sagas, some of which have large states.
        case largeStates
    }

    struct Arrival {
        let time: Int64
        var run: ModelTable.Run
        /// The runner to which its transaction announces it, and how long after the commit.
        var announcement: (runner: Int, delay: Int64)?
        /// When the gate begins to admit it.
        var heldUntil: Int64?
    }

    static let maxStateBytes: Int = 100_000

    let shape: Shape
    private(set) var capacities: [Int] = []
    private(set) var kinds: [(name: String, limits: RunLimits)] = []
    private(set) var arrivals: [Arrival] = []
    private(set) var pauses: [(kind: String, span: Range<Int64>)] = []
    /// Whether each claim also surveys, as under `startDue`, or while requests keep waking a runner.
    private(set) var alwaysSurveys: Bool = false
    private var random: SeededRandom

    init(seed: UInt64) {
        random = SeededRandom(seed: seed)
        shape = Shape.allCases[Int(seed % UInt64(Shape.allCases.count))]
        capacities = (0..<pick(1, 2, 3)).map { _ in shape == .flood ? pick(1, 2) : pick(1, 3, 8, 40) }
        alwaysSurveys = pick(false, false, true)
        for name in ["a", "b", "c"].prefix(shape == .crowd ? pick(1, 2) : pick(2, 3)) {
            kinds.append((name, shape == .largeStates ? RunLimits() : limits()))
            guard shape != .largeStates, pick(false, false, true) else { continue }
            let start = draw(0...2_000)
            pauses.append((name, start..<start + draw(1...3_000)))
        }
        switch shape {
        case .mixed:
            for kind in kinds { add(60, to: kind.name, tenants: pick(1, 3, 6), priorities: pick(1, 3), within: 4_000) }
        case .flood:
            add(200, to: "a", tenants: 1, priorities: 1, within: 200, longest: 600)
            for kind in kinds { add(12, to: kind.name, tenants: 3, priorities: pick(1, 2), within: 8_000) }
        case .crowd:
            for kind in kinds { addCrowd(to: kind.name) }
        case .largeStates:
            for kind in kinds { add(60, to: kind.name, tenants: 1, priorities: 1, within: 2_000) }
            for index in arrivals.indices { arrivals[index].run.bytes = pick(100, 100, 30_000, 200_000) }
        }
    }

    private mutating func limits() -> RunLimits {
        var limits = RunLimits()
        limits.maxLocal = pick(.max, .max, 2)
        limits.maxConcurrent = pick(nil, nil, 1, 4)
        limits.maxConcurrentPerTenant = pick(nil, 1, 2)
        let slow = RunRate(shape == .mixed ? 3 : 15, per: .milliseconds(700))
        limits.rate = pick(nil, nil, nil, slow, RunRate(70, per: .seconds(1)), RunRate(5, per: .milliseconds(40)))
        return limits
    }

    private mutating func addCrowd(to kind: String) {
        let tenants = LaneRotation.maxLanes + pick(0, 1, 40)
        let heldUntil: Int64? = pick(nil, nil, draw(500...4_000))
        let priority = pick(0, 1)
        let start = pick(0, 300)
        for tenant in 0..<tenants {
            add(RunLane(name: kind, priority: priority, tenant: "t\(tenant)"), at: Int64(start), longest: 10)
            arrivals[arrivals.count - 1].heldUntil = heldUntil
        }
        // The busy tenants are on the first page and on the last.
        for _ in 0..<pick(0, 0, 0, 0, 3 * tenants) {
            add(RunLane(name: kind, priority: priority, tenant: "z"), at: 0, longest: 2)
        }
        for _ in 0..<40 {
            add(
                RunLane(name: kind, priority: pick(0, priority), tenant: pick("", "z")), at: draw(0...600), longest: 400
            )
        }
    }

    private mutating func add(
        _ count: Int, to kind: String, tenants: Int, priorities: Int, within span: Int64, longest: Int64 = 200
    ) {
        for _ in 0..<count {
            let tenant = draw(0...Int64(tenants - 1))
            let lane = RunLane(
                name: kind, priority: Int(draw(0...Int64(priorities - 1))), tenant: tenant == 0 ? "" : "t\(tenant)")
            add(lane, at: pick(span / 2, draw(0...span), draw(0...span)), longest: longest)
        }
    }

    private mutating func add(_ lane: RunLane, at time: Int64, longest: Int64) {
        // The due time is the beginning of the transaction, which may be slow to commit.
        let lag: Int64 = draw(0...9) == 0 ? draw(1...8_000) : 0
        var run = ModelTable.Run(id: "\(arrivals.count)", lane: lane, dueAt: time - lag, duration: draw(1...longest))
        run.isLate = lag > 0
        // One runner has the version that can execute every run.
        if capacities.count > 1, draw(0...19) == 0 { run.skippedBy = Int(draw(1...Int64(capacities.count - 1))) }
        var arrival = Arrival(time: time, run: run)
        if pick(true, true, false) {
            arrival.announcement = (Int(draw(0...Int64(capacities.count - 1))), pick(0, 0, draw(0...30)))
        }
        if draw(0...29) == 0 { arrival.heldUntil = time + draw(1...3_000) }
        arrivals.append(arrival)
    }

    private mutating func pick<Value>(_ values: Value...) -> Value { values[Int(draw(0...Int64(values.count - 1)))] }

    private mutating func draw(_ range: ClosedRange<Int64>) -> Int64 { Int64.random(in: range, using: &random) }
}
