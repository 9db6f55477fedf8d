/// The replicated users, roles and permissions. The rules and error messages follow etcd's server/auth/store.go.
///
/// Authentication starts disabled. `tokens` is this member's table of login tokens. The table is a class instance, so
/// copying this struct does not copy the table.
struct AuthState: Sendable {
    struct Malformed: Error, CustomStringConvertible {
        let description: String

        init(_ description: String) {
            self.description = "auth: \(description)"
        }
    }

    let tokens: AuthTokens
    var isEnabled = false
    /// A counter that increases with every change of users, roles and permissions. A key-value request is rejected if
    /// the counter has increased since the request was authenticated, because its caller may have lost a permission.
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
