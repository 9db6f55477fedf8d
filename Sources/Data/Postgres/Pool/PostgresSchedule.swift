import ApusPrimitives
import Dispatch

/// The schedule's view of a worker.
// Safe: the variables are used only under the lock of the schedule.
final class PostgresSlot: @unchecked Sendable {
    /// The worker ends when it is woken without a job.
    let mailbox: Locked<(job: PostgresJob, pool: PostgresPool)?> = Locked(nil)
    let bell = DispatchSemaphore(value: 0)
    /// The pool that it serves, or has served last.
    var pool: PostgresPool
    /// Nil while it is idle.
    var use: PostgresDatabase.Use?
    var isConnected: Bool = false
    var idleSince: ContinuousClock.Instant = .now

    init(_ pool: PostgresPool) {
        self.pool = pool
    }

    /// Whether the slot will become available to other pools.
    var circulates: Bool { pool.role != .exclusive && use != .held }
    var isRecent: Bool { .now - idleSince < .milliseconds(100) }
}

/// Assigns the connections to one server to the pools that wait for them, round-robin.
struct PostgresSchedule {
    let limit: Int
    /// Idle slots are in the order of their last use. The most recent is preferred, so that the others can time out.
    var slots: [PostgresSlot] = []
    var waiting: [PostgresPool] = []
    /// The number of open pools of each login.
    var members: [ObjectIdentifier: Int] = [:]
    /// The number of open pools that use the reserved connection.
    var reservations: Int = 0
    /// When the server last refused a further connection.
    var lastRefusedAt: ContinuousClock.Instant?

    var wasRefused: Bool { lastRefusedAt.map { .now - $0 < .seconds(1) } ?? false }
    private var counted: Int { slots.count { $0.use != .held } }

    /// Removes an idle slot that no open pool can use, or that a held transaction has opened beyond the limit.
    mutating func removeSurplus() -> PostgresSlot? {
        let index: Int? = slots.firstIndex { slot in
            guard slot.use == nil else { return false }
            guard slot.pool.role != .exclusive else { return slot.pool.isShut }
            return counted > limit || slot.pool.isShut && members[ObjectIdentifier(slot.pool.login)] == 0
        }
        return index.map { slots.remove(at: $0) }
    }

    /// Assigns the next job that can start.
    mutating func next() -> (job: PostgresJob, pool: PostgresPool, slot: PostgresSlot, isNew: Bool)? {
        waiting.removeAll { $0.queue.count == 0 }
        for (index, pool) in waiting.enumerated() {
            guard let job = pool.queue.enter(where: { self.slot(for: $0.route, of: pool) != nil }),
                let slot = self.slot(for: job.route, of: pool)
            else { continue }
            let isNew: Bool = !slots.contains { $0 === slot }
            if isNew { slots.append(slot) }
            slot.pool = pool
            slot.use = pool.use(of: job.route)
            waiting.append(waiting.remove(at: index))
            return (job, pool, slot, isNew)
        }
        return nil
    }

    /// Returns an idle slot or a new one, or nil if the job must wait.
    private func slot(for route: PostgresJob.Route, of pool: PostgresPool) -> PostgresSlot? {
        let isExclusive: Bool = pool.role == .exclusive
        if isExclusive, let own = slots.first(where: { $0.pool === pool }) { return own.use == nil ? own : nil }
        let use: PostgresDatabase.Use = pool.use(of: route)
        let reserves: Bool =
            reservations > 0 && pool.role != .reserved && !slots.contains { $0.use != nil && $0.pool.role == .reserved }
        var idle: [PostgresSlot] = slots.filter { $0.use == nil && $0.circulates }
        guard use == .held || counted - idle.count + (reserves ? 1 : 0) < limit && isWithinShare(use, of: pool) else {
            return nil
        }
        let circulating: Int = slots.count(where: \.circulates)
        let isAnyRunning: Bool = circulating > idle.count
        let mayGrow: Bool = use == .held || counted < limit
        if isExclusive, mayGrow, circulating < (reservations > 0 ? 3 : 2) { return PostgresSlot(pool) }
        // The reserved connection is lent only if the server grants no other.
        if reserves, !idle.isEmpty, isAnyRunning || idle.count > 1 || !wasRefused {
            idle.remove(at: idle.lastIndex { $0.pool.role == .reserved } ?? 0)
        }
        let own: PostgresSlot? = idle.last { $0.pool === pool && (pool.role == .reserved || $0.isRecent) }
        if let fitting = own ?? idle.last(where: { $0.pool.login === pool.login || !$0.isConnected }) { return fitting }
        if mayGrow, !wasRefused || circulating == 0 { return PostgresSlot(pool) }
        // Another database or user needs a new connection, so it is better to wait for one that will soon be free.
        let mayWait: Bool =
            pool.role == .ordinary && slots.contains { $0.use == .brief && $0.pool.login === pool.login }
        return idle.first { !mayWait || !$0.isRecent }
    }

    /// Keeps one database, and all jobs that may take long or wait for a lock, from taking the last connection.
    private func isWithinShare(_ use: PostgresDatabase.Use, of pool: PostgresPool) -> Bool {
        let isLong: Bool = use == .reading || use == .slow
        let ownLong: Int = slots.count { $0.pool === pool && ($0.use == .reading || $0.use == .slow) }
        if isLong, pool.target.settings.writesTakeTurns, ownLong >= max(1, pool.target.settings.maxConnections - 1) {
            return false
        }
        guard pool.target.settings.connections != nil else { return true }
        let shared: Int = limit - min(1, reservations) - slots.count { $0.pool.role == .exclusive }
        guard pool.role != .exclusive else { return shared >= 2 }
        let own: [PostgresDatabase.Use] = slots.compactMap { $0.pool === pool ? $0.use : nil }
        let long: [PostgresDatabase.Use] = slots.compactMap(\.use).filter { [.reading, .slow, .blocking].contains($0) }
        guard own.count < pool.target.settings.maxConnections else { return false }
        if isLong {
            return long.count < max(1, shared - 1)
                && (use == .reading || long.count { $0 == .slow } < max(1, shared / 2))
        }
        guard own.count - ownLong < max(2, shared - 1) else { return false }
        guard use == .blocking else { return true }
        let free: Int = shared - shared / 2 - slots.count { $0.use == .blocking }
        return free > 1 || free == 1 && !slots.contains { $0.pool === pool && $0.use == .blocking }
    }
}
