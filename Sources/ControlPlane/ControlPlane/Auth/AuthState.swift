/// Users, roles and permissions as a replicated value, with etcd's rules, checks and texts (its server/auth/store.go).
///
/// A new value has authentication disabled. The tokens that each member stores are in `tokens`, which all copies share.
struct AuthState: Sendable {
    /// Invalid bytes in a command or snapshot.
    struct Malformed: Error, CustomStringConvertible {
        let description: String

        init(_ description: String) {
            self.description = "auth: \(description)"
        }
    }

    let tokens: AuthTokens
    var isEnabled = false
    /// Increases with every change of users, roles and permissions. A request that was authenticated at an earlier
    /// revision is rejected, because its caller may have lost the permission since.
    var revision: UInt64 = 1
    /// The number of logins so far, which numbers the tokens.
    var logins: UInt64 = 0
    var users: [String: AuthUser] = [:]
    var roles: [String: AuthRole] = [:]

    init(tokens: AuthTokens = AuthTokens()) {
        self.tokens = tokens
    }

    /// The users, sorted by name.
    var sortedUsers: [AuthUser] { users.values.sorted { AuthUser.precedes($0.name, $1.name) } }
    var sortedRoles: [AuthRole] { roles.values.sorted { AuthUser.precedes($0.name, $1.name) } }
}
