/// The replicated users, roles and permissions. The rules and error messages follow etcd's server/auth/store.go.
///
/// Authentication starts disabled. `tokens` holds this member's login tokens; all copies of the state share it.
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
    /// The auth revision, which increases with every change of users, roles and permissions. A request for keys that
    /// was authenticated at an earlier revision is rejected, because its caller may have lost the permission since.
    var revision: UInt64 = 1
    /// The number of logins that were applied from the log. Each login's token gets the counter's new value as its ID.
    var logins: UInt64 = 0
    var users: [String: AuthUser] = [:]
    var roles: [String: AuthRole] = [:]

    init(tokens: AuthTokens = AuthTokens()) {
        self.tokens = tokens
    }

    var sortedUsers: [AuthUser] { users.values.sorted { AuthUser.precedes($0.name, $1.name) } }
    var sortedRoles: [AuthRole] { roles.values.sorted { AuthUser.precedes($0.name, $1.name) } }
}
