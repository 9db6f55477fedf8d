/// The callers that an exposed method, a route or a stream admits.
///
///     let admins: Audience = .users.where("admin of the organisation") { (input: InOrganisation) in … }
///     app.expose(rename, to: admins.or(.scope("support"))) { … }
///
/// Peers are never checked.
public struct Audience: Sendable {
    /// One way to be admitted: with a kind of token, and by all of its rules.
    struct Alternative: Sendable {
        enum Callers: Equatable, Sendable {
            case anyone, users, machines
            case scope(String)
            case usersWithin(scope: String)
            case machinesWith(scope: String)
        }

        let callers: Callers
        var rules: [AudienceRule] = []
    }

    /// At least one.
    let alternatives: [Alternative]

    /// Everybody, with or without a token.
    public static let anyone: Audience = Audience(alternatives: [Alternative(callers: .anyone)])
    /// Users with a valid token. Machines get 403, and others 401.
    public static let users: Audience = Audience(alternatives: [Alternative(callers: .users)])
    /// Programs that act for themselves, such as those with an API key. Users get 403, and others 401.
    public static let machines: Audience = Audience(alternatives: [Alternative(callers: .machines)])

    /// Users and machines whose token has this scope. Other tokens get 403.
    public static func scope(_ scope: String) -> Audience {
        Audience(alternatives: [Alternative(callers: .scope(scope))])
    }

    /// Users whose token has this scope or is not limited to any, as that of a login without scopes. Machines get 403.
    ///
    /// So a user can do everything, and an OAuth client only what the user has granted.
    public static func users(within scope: String) -> Audience {
        Audience(alternatives: [Alternative(callers: .usersWithin(scope: scope))])
    }

    /// Machines whose token has this scope. Other tokens get 403.
    public static func machines(with scope: String) -> Audience {
        Audience(alternatives: [Alternative(callers: .machinesWith(scope: scope))])
    }

    /// Returns those callers of this audience that a rule admits for the input of their call.
    ///
    /// The rule runs before the handler, with `Caller.current`, and may query the database or call a peer. In a component
    /// with a `partitionKey` it runs at the owner of the call's key.
    ///
    /// - Parameters:
    ///   - name: names the rule in the contract, in OpenAPI and in the 403: 1 to 100 characters, without parentheses.
    ///   - rule: takes either the whole input, or a struct with some of its stored properties, which must have the same
    ///     names and types. For a plain route these are the parameters of its path. The start fails if one is missing.
    ///     False gives 403, or 401 without a token. A `Problem` that it throws is sent as it is.
    public func `where`<Members: Decodable & Sendable>(
        _ name: String, _ rule: @escaping @Sendable (Members) async throws -> Bool
    ) -> Audience {
        let added: AudienceRule = AudienceRule(name, rule)
        return Audience(alternatives: alternatives.map { Alternative(callers: $0.callers, rules: $0.rules + [added]) })
    }

    /// Returns the callers of either audience.
    ///
    /// Rules run in order until one audience admits the caller. If none does, the first error of a rule is sent.
    public func or(_ other: Audience) -> Audience { Audience(alternatives: alternatives + other.alternatives) }

    var needsToken: Bool { !alternatives.contains { $0.callers == .anyone } }
    var rules: [AudienceRule] { alternatives.flatMap(\.rules) }

    /// The scope that every admitted token has, if there is one.
    var scope: String? {
        guard case .scope(let scope) = alternatives[0].callers else { return nil }
        return alternatives.allSatisfy { $0.callers == .scope(scope) } ? scope : nil
    }

    /// The form in the contract file, such as "users (author of the article) or scope admin".
    var text: String { alternatives.map(\.text).joined(separator: " or ") }

    /// Whether `needsToken` and `scope` say all about it.
    var isPlain: Bool {
        guard alternatives.count == 1, rules.isEmpty else { return false }
        return scope != nil || [.anyone, .users].contains(alternatives[0].callers)
    }

    /// Returns the alternatives of a `text`.
    static func alternatives(in text: String) -> [Substring] { text.split(separator: #/ or (?![^(]*\))/#) }
}

extension Audience.Alternative {
    fileprivate var text: String {
        let base: String =
            switch callers {
            // A reader who searches for "anyone" must find only what is really public.
            case .anyone: rules.isEmpty ? "anyone" : "callers"
            case .users: "users"
            case .machines: "machines"
            case .scope(let scope): "scope \(scope)"
            case .usersWithin(let scope): "users within scope \(scope)"
            case .machinesWith(let scope): "machines with scope \(scope)"
            }
        return base + rules.map { " (\($0.name))" }.joined()
    }

    /// Returns whether the caller has the kind of token that this needs, whatever the rules say.
    func includes(_ caller: Caller) -> Bool {
        switch callers {
        case .anyone: true
        case .users: caller.subject != nil && !caller.isMachine
        case .machines: caller.isMachine
        case .scope(let scope): caller.scopes?.contains(scope) == true
        case .usersWithin(let scope):
            caller.subject != nil && !caller.isMachine && caller.scopes?.contains(scope) != false
        case .machinesWith(let scope): caller.isMachine && caller.scopes?.contains(scope) == true
        }
    }

    /// Returns the scope that this needs from a caller of that kind, or nil if no scope would include it.
    func scope(for caller: Caller) -> String? {
        switch callers {
        case .anyone, .users, .machines: nil
        case .scope(let scope): scope
        case .usersWithin(let scope): caller.isMachine ? nil : scope
        case .machinesWith(let scope): caller.isMachine ? scope : nil
        }
    }
}

extension AppDescription.Route {
    init(method: String, path: String, for audience: Audience) {
        self.init(
            method: method, path: path, needsToken: audience.needsToken, scope: audience.scope,
            audience: audience.isPlain ? nil : audience.text)
    }
}
