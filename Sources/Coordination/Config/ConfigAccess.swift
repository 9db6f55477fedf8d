/// One caller's access to the config center. Each call checks permissions, so a revocation applies immediately.
///
/// Methods throw `ConfigError`, or the store's `CoordinationError`. The synchronous ones read the manager's cache,
/// which includes its own writes and works while the store is unavailable. Writes to a file return its new version.
public struct ConfigAccess: Sendable {
    enum Caller {
        case administrator
        case client(tokenHash: String?)
    }

    let manager: ConfigManager
    let caller: Caller
    let name: String
    /// True if the caller has shown only the hash of its token, which every reader of the store or of a backup knows.
    var hasOnlyHash: Bool = false

    /// The holder of the token, or nil without a valid token.
    public var holder: String? {
        guard case .client(let hash) = caller else { return name }
        return hash.flatMap { manager.accessList.holders[$0]?.holder }
    }

    /// Returns whether the caller has a permission. A namespace is open until a grant names it; secret files never are.
    public func may(_ permission: ConfigPermission, in namespace: String) -> Bool {
        may(permission, in: namespace, secret: false)
    }

    func may(_ permission: ConfigPermission, in namespace: String, secret: Bool) -> Bool {
        guard case .client(let hash) = caller else { return true }
        if secret, hasOnlyHash { return false }
        let list = manager.accessList
        return (!secret && list.isOpen(namespace)) || list.grants(permission, in: namespace, to: hash)
    }

    /// Rejects a caller without a valid token, whatever the namespace.
    package func requireHolder() throws {
        guard holder == nil else { return }
        _ = try manager.contents
        throw ConfigError(.unauthenticated, "a token of the registry or of the config center is required")
    }

    func require(_ permissions: [ConfigPermission], in namespace: String, secret: Bool = false) throws {
        guard let missing = permissions.first(where: { !may($0, in: namespace, secret: secret) }) else { return }
        _ = try manager.contents
        let what = "\(missing.rawValue)\(secret ? " secrets" : "") in namespace \(namespace)"
        guard let holder else { throw ConfigError(.unauthenticated, "a valid token is required to \(what)") }
        if secret, hasOnlyHash {
            throw ConfigError(
                .denied,
                "the hash of a token opens no secret file: revoke the grants of \(holder), grant them again with "
                    + "--key-file, and use the new token itself as the access key")
        }
        throw ConfigError(.denied, "\(holder) has no permission to \(what)")
    }
}
