import ApusCoordination
import ApusKV
import ApusPrimitives
import Foundation

/// The management of grants, which only administrators may use.
extension ConfigAccess {
    /// Sets a holder's permissions in a namespace, or in all for `*`. From then on, the namespace requires a token.
    ///
    /// - Returns: the token of a new holder. Its hash is stored, and with a keyring also an encrypted copy, with which
    ///   the server checks the signatures of Apollo's clients.
    @discardableResult
    public func grant(
        _ permissions: Set<ConfigPermission>, in namespace: String, to holder: String,
        _ write: ConfigWrite = ConfigWrite()
    ) async throws -> String? {
        try Self.check(holder, as: "holder")
        guard !permissions.isEmpty else { throw ConfigError.invalid("a grant needs a permission") }
        let subject = "\(holder): \(permissions.map(\.rawValue).sorted().joined(separator: ", "))"
        return try await changeAccess(.grant, subject, in: namespace, write) { list in
            let known = list.holders.first { $0.value.holder == holder }?.key
            guard known != nil || list.holders.count < AccessList.maximumHolders else {
                throw ConfigError.invalid("there are \(AccessList.maximumHolders) holders already")
            }
            let token = (0..<24).map { _ in UInt8.random(in: 0 ... .max) }.hexDigits
            let hash: String = known ?? AccessList.hash(token)
            list.holders[hash, default: ConfigGrant(holder: holder)].permissions[namespace] = permissions
            list.protected.insert(namespace)
            guard known == nil else { return nil }
            if let keyring = manager.keyring {
                var encrypted: [String: Data] = list.encryptedTokens ?? [:]
                encrypted[hash] = try keyring.seal(Data(token.utf8), AccessList.path(ofToken: hash))
                list.encryptedTokens = encrypted
            }
            return token
        }
    }

    /// Removes a holder's grant in a namespace, and the token with the last grant. The namespace stays protected.
    public func revoke(_ holder: String, in namespace: String, _ write: ConfigWrite = ConfigWrite()) async throws {
        try await changeAccess(.revoke, holder, in: namespace, write) { list in
            guard let hash = list.holders.first(where: { $0.value.holder == holder })?.key,
                list.holders[hash]?.permissions.removeValue(forKey: namespace) != nil
            else { throw ConfigError(.notFound, "\(holder) has no grant in namespace \(namespace)") }
            if list.holders[hash]?.permissions.isEmpty == true {
                list.holders[hash] = nil
                list.encryptedTokens?[hash] = nil
            }
        }
    }

    /// Opens a namespace to callers without a token again, until the next grant in it.
    public func open(namespace: String, _ write: ConfigWrite = ConfigWrite()) async throws {
        try await changeAccess(.open, namespace, in: namespace, write) { list in
            list.protected.remove(namespace)
            guard list.isOpen(namespace) else {
                throw ConfigError.invalid("all namespaces are protected: open * first")
            }
        }
    }

    /// Returns all grants, sorted by holder.
    public func grants() throws -> [ConfigGrant] {
        try requireAdministrator()
        _ = try manager.contents
        return manager.accessList.holders.values.sorted { $0.holder < $1.holder }
    }

    private func requireAdministrator() throws {
        guard case .administrator = caller else { throw ConfigError(.denied, "only an administrator manages grants") }
    }

    private func changeAccess<Value>(
        _ action: ConfigRecord.Action, _ subject: String, in namespace: String, _ write: ConfigWrite,
        _ body: (inout AccessList) throws -> Value
    ) async throws -> Value {
        try requireAdministrator()
        return try await transact(action, subject, in: namespace, write) { transaction in
            var list = AccessList(stored: try await transaction.get(AccessList.key)?.value)
            let value = try body(&list)
            try transaction.put(AccessList.key, list)
            return value
        }
    }
}
