import ApusPrimitives
import ApusTesting
import Testing

/// An arcade whose players buy, spend and give away points. One bug at a time can be planted in it.
///
/// Its sections do not call each other. Each is explored alone with a short scenario, which keeps the runs cheap.
/// All have the same check.
enum Arcade {
    enum Section: String, CaseIterable, Codable { case prizes, topUps, counter, gifts }

    struct Purchase: Codable { let id: String, points: Int }

    private struct Only<Subject: Component>: App {
        static var name: String { "arcade" }
        static var components: [any Component.Type] { [Subject.self] }
    }

    private static let planted = Locked<Bug?>(nil)

    static func has(_ bug: Bug) -> Bool { planted.withLock { $0 } == bug }

    @discardableResult
    static func explore(_ section: Section, with bug: Bug?, _ options: ExplorationOptions) async throws
        -> ExplorationReport
    {
        planted.withLock { $0 = bug }
        switch section {
        case .prizes: return try await explore(Prizes.self, options, Prizes.scenario)
        case .topUps: return try await explore(TopUps.self, options, TopUps.scenario)
        case .counter: return try await explore(Counter.self, options, Counter.scenario)
        case .gifts: return try await explore(Gifts.self, options, Gifts.scenario)
        }
    }

    private static func explore<Subject: Component>(
        _: Subject.Type, _ options: ExplorationOptions,
        _ scenario: @escaping @Sendable (ExploredApp) async throws -> Void
    ) async throws -> ExplorationReport {
        var options = options
        options.fakes = [Cards.fake]
        let subject: any Component.Type = Subject.self
        return try await Only<Subject>.explore(options, scenario, check: { try await check(subject, in: $0) })
    }

    /// Checks that points come only from charges, nothing is posted twice or overdrawn, and players see their balance.
    private static func check(_ component: any Component.Type, in app: ExploredApp) async throws {
        let rows = try await app.query(component, "SELECT account, ref, points FROM entries")
        let entries: [Ledger.Entry] = try rows.map { try $0.decode(as: Ledger.Entry.self) }
        let total: Int = entries.reduce(0) { $0 + $1.points }
        let charged: Int = await Cards.shared.total
        let distinct: Int = Set(entries.map { "\($0.account) \($0.ref)" }).count
        #expect(total == charged)
        #expect(distinct == entries.count)
        for account in Set(entries.map(\.account)).subtracting(["house"]).sorted() {
            let booked: Int = entries.filter { $0.account == account }.reduce(Ledger.openingPoints) { $0 + $1.points }
            #expect(booked >= 0)
            for _ in 1...2 {
                let shown: Int = try await app.call(Ledger.inquire, Ledger.Inquiry(account: account), as: "ada")
                #expect(shown == booked)
            }
        }
    }
}
