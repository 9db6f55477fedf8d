import ApusCoordination
import ApusPrimitives

/// Every lock with its holders, and those who wait in their order.
struct LocksSection: ConsoleSection {
    private typealias Row = (lock: LockStatus, claim: LockClaim, position: Int)

    let tab = ConsoleTab(title: "Locks", path: "/locks")
    let store: any CoordinationStore
    let consulLocks: @Sendable () async throws -> [(key: String, holder: String)]

    func addRoutes(to routes: PageRoutes) {
        routes.get(tab.path) { visit in
            ConsolePage(
                title: tab.title, subtitle: "The holders and waiters of locks and elections.", tools: .filter(visit),
                refresh: .seconds(2),
                content: try await content(visit))
        }
    }

    private func content(_ visit: Visit) async throws -> HTML {
        let (all, keys) = try await (store.locks(), consulLocks())
        let shown = visit.filter(all) { [$0.name, $0.kind.description] + ($0.holders + $0.waiters).map(\.holder) }
        let rows: [Row] = shown.flatMap { lock in (lock.holders + lock.waiters).enumerated().map { (lock, $1, $0) } }
        let sessions: [[HTML]] = visit.filter(keys) { [$0.key, "Consul key", $0.holder] }.map {
            ["<b>\($0.key)</b>", "Consul key", "<code>\($0.holder)</code>", .badge("holding", .good), "", ""]
        }
        let table = HTML.table(
            ["Lock", "Kind", "Client", "State", "Fencing token", "Requested"], rows.map(cells) + sessions,
            whenEmpty: all.isEmpty && keys.isEmpty ? "No lock is held." : "No lock matches the filter.", cells: \.self)
        return "<section class='card'>\(table)</section>"
    }

    private func cells(_ row: Row) -> [HTML] {
        let (lock, claim, position) = row
        let holds = position < lock.holders.count
        let state = HTML.badge(holds ? "holding" : "waiting", holds ? .good : .warning)
        return [
            position == 0 ? "<b>\(lock.name)</b>" : "", position == 0 ? "\(lock.kind.description)" : "",
            "<code>\(claim.holder)</code> <small>\(claim.announcement ?? "")</small>",
            "\(state)\(if: claim.isReader, .badge("reader"))",
            holds ? "<code>\(String(claim.token.number))</code>" : "", .time(claim.requested),
        ]
    }
}
