/// Decides by the TLS server name (SNI) what one listener does with a connection.
package struct ServerNameTable: Hashable, Sendable {
    package enum Action: Hashable, Sendable {
        /// Terminates TLS and serves HTTP. The connection can reach only the hosts of this server.
        case http(server: Int)
        /// Forwards the bytes without terminating TLS. The route is an index into the policy's routes.
        case forward(route: Int)
        /// Terminates TLS and forwards the plaintext.
        case terminate(route: Int)
        case reject
    }

    package struct Rule: Hashable, Sendable {
        package let host: HostPattern
        /// The `hostname` of the rule's Gateway API listener. A more specific one takes precedence.
        package let scope: HostPattern
        package let action: Action

        package init(_ host: HostPattern, scope: HostPattern? = nil, _ action: Action) {
            self.host = host
            self.scope = scope ?? host
            self.action = action
        }

        package var isTCP: Bool {
            switch action {
            case .forward, .terminate: true
            case .http, .reject: false
            }
        }
    }

    /// The rules, in order of precedence.
    package let rules: [Rule]

    /// - Parameter rules: if several have the same names, the first that does not reject applies.
    package init(_ rules: [Rule]) {
        self.rules = rules.sorted {
            ($0.scope, $0.host, $0.action == .reject ? 1 : 0) < ($1.scope, $1.host, $1.action == .reject ? 1 : 0)
        }
    }

    /// Returns nil if no rule matches. Without a server name, only a rule for all names does.
    package func action(for serverName: String?) -> Action? {
        var name = serverName ?? ""
        return name.withUTF8 { action(forBytes: UnsafeRawBufferPointer($0)) }
    }

    /// Returns whether a request belongs on another connection than the one with this server name (RFC 9110, 7.4).
    ///
    /// - Parameters:
    ///   - serverName: in lower case.
    ///   - isStrict: whether every host other than `serverName` is misdirected.
    package func isMisdirected(_ request: RequestView, serverName: String, isStrict: Bool) -> Bool {
        let host = request.host
        if host.elementsEqual(serverName.utf8, by: { $0.lowercased == $1 }) { return false }
        if isStrict { return true }
        guard let owner = action(forBytes: host), owner != .reject else { return false }
        return owner != action(for: serverName)
    }

    private func action(forBytes name: UnsafeRawBufferPointer) -> Action? {
        rules.first { $0.host.matches(name) }?.action
    }
}
