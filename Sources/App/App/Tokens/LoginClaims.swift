import ApusSecurity

/// The claims of a verified token. Unlike `JWTClaims`, it has nested ones, named like `realm_access.roles`.
struct LoginClaims {
    /// The claims that are texts, integers, Booleans, or lists of texts, which are joined by commas.
    private(set) var texts: [String: String] = [:]
    private var lists: [String: [String]] = [:]

    init(_ members: [String: JSONValue]) {
        for (name, value) in members { add(value, as: name) }
    }

    /// Whether a client has got the token for itself, by the marks of RFC 9068 and Cognito, Auth0, Entra and Keycloak.
    var isMachine: Bool {
        // A user of the application's own sessions may choose any name.
        guard texts["iss"]?.hasPrefix(SessionSettings.issuerPrefix) == false, let subject = texts["sub"],
            let client = texts["client_id"] ?? texts["azp"] ?? texts["appid"]
        else { return false }
        if subject == texts["oid"], texts["scp"] == nil { return true }
        let account: String? = (texts["client_id"] ?? texts["clientId"]).map { "service-account-" + $0.lowercased() }
        if let account, account == texts["preferred_username"] { return true }
        return [client, client + "@clients"].contains(subject) || texts["idtyp"] == "app"
    }

    /// Returns nil if the token has none of the claims. Each is a list, or a text with spaces.
    func scopes(in names: [String]) -> [String]? {
        let found: [[String]] = names.compactMap { lists[$0] ?? texts[$0]?.split(separator: " ").map(String.init) }
        return found.isEmpty ? nil : found.flatMap(\.self)
    }

    private mutating func add(_ value: JSONValue, as name: String) {
        if case .object(let members) = value {
            for (member, value) in members { add(value, as: "\(name).\(member)") }
        } else if let text = value.claimText {
            texts[name] = text
            lists[name] = value.claimList
        }
    }
}

extension Caller {
    static let machineClaim: String = "apus.machine"

    /// Whether the caller is a program that acts for itself, and not for a user. `Audience.users` rejects it.
    public var isMachine: Bool { claims[Self.machineClaim] != nil }

    /// Creates the caller for a program that acts for itself.
    ///
    /// - Parameter claims: further facts for handlers and rules, such as the tenant of an API key.
    public init(machine: String, scopes: [String]? = nil, claims: [String: String] = [:]) {
        self.init(user: machine, scopes: scopes, claims: claims.merging([Self.machineClaim: "true"]) { $1 })
    }
}
