/// The lanes of one kind and priority that are known to have due runs, by tenant.
///
/// If more tenants wait than `maxLanes`, it holds one page of them. Each lane of a page gets one turn, and then the next
/// page is read.
struct LaneRotation: Sendable {
    struct Lane: Sendable {
        /// The place in the rotation; the lowest is next.
        var turn: Int
        /// No run that is due before this time is expected.
        var from: Int64
        /// When `from` was last reset. Nil if the lane is known only from a notification, and may have older runs.
        var resetAt: Int64?
        /// The earliest due time that was announced since the last plan. The claim of that plan may have missed the run.
        var announced: Int64?
        /// Whether its runs cannot start before the next survey, or before a run of the kind has ended here.
        var isBlocked: Bool = false
    }

    /// Where the search for the next page of tenants begins. It goes in descending order.
    enum Page: Equatable, Sendable {
        case first
        case below(tenant: String)
    }

    static let maxLanes: Int = 256
    /// How long a backlog can hide a run whose transaction was slow to commit in another process. A search from the start
    /// of a lane is slow while an old snapshot keeps the index entries of all runs that have left it.
    static let resetMilliseconds: Int64 = 30_000
    /// How long a busy runner waits before it repeats a pass over the pages that has started nothing.
    private static let restMilliseconds: Int64 = 1_000

    var lanes: [String: Lane] = [:]
    /// Nil while all waiting tenants fit into `lanes`.
    private(set) var nextPage: Page?
    /// Whether a run has started, ended or arrived since the first page. Otherwise another pass would be a busy loop.
    private var needsPass: Bool = false
    private var pagedAt: Int64 = 0

    /// Whether the next page should be read as soon as no lane of this one can start a run.
    var wantsNextPage: Bool { nextPage != nil && (nextPage != .first || needsPass) }

    var hasDueRuns: Bool { !lanes.isEmpty || nextPage != nil }

    /// Notes a due run of a tenant.
    ///
    /// - Parameter turn: the place for a new lane.
    mutating func announce(_ tenant: String, dueAt: Int64, turn: Int) {
        if let lane = lanes[tenant] {
            lanes[tenant]?.announced = min(lane.announced ?? .max, dueAt)
            lanes[tenant]?.isBlocked = false
        } else if nextPage == nil, lanes.count < Self.maxLanes {
            lanes[tenant] = Lane(turn: turn, from: dueAt, announced: dueAt)
        } else {
            nextPage = nextPage ?? .first
            needsPass = true
        }
    }

    /// Adds the result of the search for `nextPage`, or for the first page if there is none.
    mutating func add(page tenants: [String], turn: Int, at now: Int64) {
        let isFirst: Bool = nextPage ?? .first == .first
        if isFirst { needsPass = false }
        pagedAt = now
        if nextPage != nil { lanes = [:] }
        if tenants.count >= Self.maxLanes, let last = tenants.last {
            nextPage = .below(tenant: last)
        } else {
            nextPage = isFirst ? nil : .first
        }
        for tenant in tenants {
            var lane: Lane = lanes[tenant] ?? Lane(turn: turn, from: .min)
            if lane.resetAt.map({ !(0..<Self.resetMilliseconds).contains(now - $0) }) ?? true {
                lane.from = .min
                lane.resetAt = now
            }
            lanes[tenant] = lane
        }
    }

    mutating func served(_ tenant: String, turn: Int) {
        needsPass = true
        if nextPage == nil { lanes[tenant]?.turn = turn } else { lanes[tenant] = nil }
    }

    /// Leaves out a lane whose runs cannot start now. That uses up its turn on a page, so that the next page can be read.
    mutating func block(_ tenant: String) {
        if nextPage == nil { lanes[tenant]?.isBlocked = true } else { lanes[tenant] = nil }
    }

    /// Tries all lanes again, because a run has ended.
    mutating func unblock() {
        needsPass = true
        unblockLanes()
    }

    /// Tries the lanes again for a survey, and also the other pages unless they have just been tried in vain.
    ///
    /// - Parameter isIdle: whether the runner has nothing else to do.
    mutating func beginSurvey(isIdle: Bool, at now: Int64) {
        if nextPage == .first, isIdle || !(0..<Self.restMilliseconds).contains(now - pagedAt) { needsPass = true }
        unblockLanes()
    }

    private mutating func unblockLanes() {
        for index in lanes.indices { lanes.values[index].isBlocked = false }
    }
}
