import ApusApp
import ApusObservability
import ApusPrimitives
import ApusSecurity
import Metrics
import ServiceLifecycle

/// Audits a running shop: the stock on a snapshot of the inventory, and each finished order against its reservation and
/// its payments. It also rechecks older orders in a cycle.
///
/// Services are read at different times, perhaps from replicas, so only a finding in two rounds in a row is a breach.
struct LiveAuditor: Sendable {
    static let interval: Duration = .seconds(5)
    /// The number of older orders that each round checks again.
    static let rechecks: Int = 128
    /// The maximum number of findings that are kept, and of orders that are checked again for them.
    static let maxFindings = 100
    private static let maxFresh: Int = AuditExcerpt.maxExcerpt - rechecks - maxFindings
    /// The milliseconds allowed from reading the clock to committing. Slower orders are checked by a later cycle.
    private static let commitLag: Int64 = 400
    /// The milliseconds before the last end whose orders a crash may have left unchecked.
    private static let restartLag: Int64 = 10_000

    struct Status: Codable, Sendable, Equatable {
        var rounds = 0
        /// The number of checks of newly finished orders.
        var orders = 0
        /// When the last round was completed, in milliseconds since 1970.
        var checkedAt: Int64?
        var breaches: [Discrepancy] = []

        enum CodingKeys: String, CodingKey {
            case rounds, orders, breaches
            case checkedAt = "checked_at_ms"
        }
    }

    /// How far the orders have been checked.
    private struct Cursor {
        /// The end time and the ID of the last saga whose order was checked.
        var ended: (time: Int64, id: String) = (0, "")
        var rechecked = ""
    }

    private struct State {
        var cursor: Cursor = Cursor()
        var findings: [Discrepancy] = []
        var suspects: [String] = []
        /// Whether the last round has left ended orders unchecked.
        var isBehind: Bool = false
        var status = Status()
    }

    let store: OrderStore
    let inventory: Peer
    let payments: Peer
    let clock: WallClock
    let logger: Logger
    private let state: Locked<State> = Locked(State())

    var status: Status { state.withLock { $0.status } }

    private var breachGauge: Meter {
        Meter(label: "shop_audit_breaches", dimensions: [("partition", String(store.partition?.number ?? 1))])
    }

    /// Declares the job that audits a partition while `isOn` is true.
    func schedule(in app: ComponentContext, while isOn: LiveSetting<Bool>) {
        // A test that skips days would run every round.
        guard app.partition != nil else { return }
        app.every(Self.interval, "live-audit") {
            guard isOn.value else { return }
            repeat { try await round() } while state.withLock({ $0.isBehind }) && !store.isMoving
        }
        let clearing = ClosureService {
            try? await gracefulShutdown()
            // The alert of a partition follows it to its next owner.
            breachGauge.set(0.0)
        }
        app.run([clearing])
    }

    /// Runs one audit round. Do not call it concurrently. If it fails, the next round repeats its work.
    func round() async throws {
        guard !pausesForMove() else { return }
        var next = state.withLock { $0 }
        let settled = clock.milliseconds - Self.commitLag
        if next.status.rounds == 0 {
            next.cursor.ended.time = (try await store.database.read(AuditExcerpt.lastSagaEnd) ?? 0) - Self.restartLag
        }
        let (oldestOpen, fresh, old) = try await store.database.read { [cursor = next.cursor] connection in
            let open: SQLQuery = "SELECT id FROM orders WHERE status = 'pending' ORDER BY id LIMIT 1"
            let old: SQLQuery =
                "SELECT id FROM orders WHERE id > \(cursor.rechecked) ORDER BY id LIMIT \(Self.rechecks)"
            return (
                try connection.queryValue(open, as: String.self),
                try AuditExcerpt.sagaEnds(after: cursor.ended, upTo: settled, limit: Self.maxFresh, connection),
                try connection.query(old, as: String.self)
            )
        }
        let newest: String = Identifiers.first(at: settled)
        let ended: [String] = fresh.map { AuditExcerpt.orderID(ofSaga: $0.id) }
        let ids: [String] = Set(ended + old + next.suspects).sorted()
        next.cursor = Cursor(
            ended: fresh.last ?? next.cursor.ended, rechecked: old.count < Self.rechecks ? "" : old.last ?? "")
        var findings = try await inventory.call(InventoryRPC.audit, min(oldestOpen ?? newest, newest))
        if !ids.isEmpty { findings += try await check(ids) }
        guard !pausesForMove() else { return }
        findings = Array(findings.prefix(Self.maxFindings))

        let before = Set(next.findings.map(\.subject))
        let breaches = findings.filter { before.contains($0.subject) }
        report(breaches, after: next.status.breaches)
        next.suspects = Set(findings.map(\.recordID)).intersection(ids).sorted()
        next.findings = findings
        next.isBehind = fresh.count >= Self.maxFresh
        next.status = Status(
            rounds: next.status.rounds + 1, orders: next.status.orders + fresh.count, checkedAt: clock.milliseconds,
            breaches: breaches)
        state.withLock { $0 = next }
    }

    /// Returns whether a move is under way, which copies and deletes the rows of one service after the other.
    private func pausesForMove() -> Bool {
        guard store.isMoving else { return false }
        state.withLock { $0.findings = $0.status.breaches }
        return true
    }

    private func check(_ ids: [String]) async throws -> [Discrepancy] {
        // The orders are read first, because an order or a refund ends after all its steps.
        var excerpt = try await AuditExcerpt.endedOrders(of: ids, in: store.database)
        let ended = excerpt.orders.map(\.id)
        excerpt.reservations = try await inventory.call(InventoryRPC.reservations, ended)
        excerpt.ledger = try await payments.call(PaymentRPC.ledger, ended)
        // Any order without a saga may lack its reservation. If that was lost, the product's totals show it.
        excerpt.watermarks[.inventory] = ended.max()
        let orders = excerpt.ordersByID
        let findings = excerpt.checkRefunds(orders) + excerpt.checkReservations(orders) + excerpt.checkMoney(orders)
        guard !findings.isEmpty else { return excerpt.damages }

        // A refund or retention may have changed an order since it was read. Both begin in the order's database.
        let later = try await AuditExcerpt.endedOrders(of: ended, in: store.database)
        let changed = Set(excerpt.sagas.map(\.id)).subtracting(later.sagas.map(\.id))
            .union(ended.filter { later.refunds[$0] != excerpt.refunds[$0] })
        return excerpt.damages + findings.filter { !changed.contains($0.recordID) }
    }

    private func report(_ breaches: [Discrepancy], after earlier: [Discrepancy]) {
        ApusObservability.current?.describe(
            "shop_audit_breaches", as: .gauge, "Inconsistencies found by the last audit.")
        ApusObservability.current?.describe("shop_audit_rounds_total", as: .counter, "Rounds of the live auditor.")
        breachGauge.set(Double(breaches.count))
        Counter(label: "shop_audit_rounds_total").increment()
        let known = Set(earlier.map(\.subject))
        for breach in breaches where !known.contains(breach.subject) {
            logger.error(
                "reconciliation failed", metadata: ["subject": "\(breach.subject)", "finding": "\(breach.text)"])
        }
    }
}
