/// The user IDs that one login source may name, which are those of no other source.
struct UserNamespace: Sendable {
    private let prefix: String
    /// The prefixes of the other sources, if this one has none.
    private let reserved: [String]

    /// The namespace of a source that is alone.
    static let whole: UserNamespace = UserNamespace(of: LoginProvider(), among: [])

    init(of provider: LoginProvider, among providers: [LoginProvider]) {
        prefix = provider.userPrefix
        let prefixes: [String] = providers.filter { !$0.sharesUsers && !$0.userPrefix.isEmpty }.map(\.userPrefix)
        reserved = prefix.isEmpty && !provider.sharesUsers ? prefixes : []
    }

    /// Throws `AppError` if two sources can name the same ID, and neither is declared to share users.
    static func checkDisjoint(_ providers: [LoginProvider]) throws {
        let separate: [LoginProvider] = providers.filter { !$0.sharesUsers }
        for (index, first) in separate.enumerated() {
            for second in separate[(index + 1)...] where overlap(first.userPrefix, second.userPrefix) {
                throw AppError(
                    "the users of \(first.title) and of \(second.title) can have the same ID; in `App.login`, give them "
                        + "prefixes of which neither begins with the other, such as `userPrefix: \"staff:\"`, "
                        + "or add `.sharingUsers()` to one if equal IDs are the same user")
            }
        }
    }

    /// Returns whether an ID that the source has given belongs to another source.
    func isReserved(_ id: String) -> Bool { reserved.contains { Self.begins(id, with: $0) } }

    /// Returns a caller of the source as the application sees it.
    func addingPrefix(to caller: Caller) -> Caller {
        guard let subject = caller.subject, !prefix.isEmpty else { return caller }
        return Caller(user: prefix + subject, scopes: caller.scopes, claims: caller.claims)
    }

    private static func overlap(_ first: String, _ second: String) -> Bool {
        if first.isEmpty || second.isEmpty { return first == second }
        return begins(first, with: second) || begins(second, with: first)
    }

    /// A database compares IDs by their bytes, and Swift by canonical equivalence.
    private static func begins(_ id: String, with prefix: String) -> Bool {
        id.utf8.starts(with: prefix.utf8) || id.hasPrefix(prefix)
    }
}

extension LoginProvider {
    fileprivate var title: String {
        guard let issuer else { return "a `.verifier`" }
        if let component = issuer.component { return "`.sessions(of: \(component).self)`" }
        return issuer.isFromVariable ? "APUS_JWT_ISSUER" : issuer.names[0]
    }
}
