import ApusPrimitives

struct AuthUser: Hashable, Sendable {
    static let root = "root"

    let name: String
    /// The bcrypt hash in text form; empty for a user who logs in only by certificate.
    var passwordHash: Bytes
    var hasNoPassword: Bool
    /// The names of the user's roles, sorted and without duplicates.
    private(set) var roles: [String] = []

    init(name: String, passwordHash: Bytes, hasNoPassword: Bool, roles: [String] = []) {
        self.name = name
        self.passwordHash = passwordHash
        self.hasNoPassword = hasNoPassword
        self.roles = Set(roles).sorted(by: AuthUser.precedes)
    }

    var isRoot: Bool { roles.contains(AuthRole.root) }

    mutating func grant(_ role: String) -> Bool {
        guard !roles.contains(role) else { return false }
        roles.append(role)
        roles.sort(by: AuthUser.precedes)
        return true
    }

    mutating func revoke(_ role: String) -> Bool {
        guard let index = roles.firstIndex(of: role) else { return false }
        roles.remove(at: index)
        return true
    }

    /// Orders names by their bytes, as etcd does.
    static func precedes(_ left: String, _ right: String) -> Bool {
        left.utf8.lexicographicallyPrecedes(right.utf8)
    }
}
