import ApusCoordination
import ApusPrimitives
import Crypto
import Foundation

/// A permission that a token has in a namespace. Each one includes `read`.
public enum ConfigPermission: String, CaseIterable, Codable, Sendable {
    case read
    /// Allows saving and discarding drafts.
    case edit
    /// Allows publishing drafts and earlier versions. Publishing new text, deleting and schemas need `edit` too.
    case publish
}

/// The permissions of one holder.
public struct ConfigGrant: Hashable, Codable, Sendable {
    public var holder: String
    /// The permissions by namespace; `*` matches all namespaces.
    public var permissions: [String: Set<ConfigPermission>] = [:]
}

struct AccessList: Codable, Sendable {
    static let key = Bytes(ConfigLayout.root + ".access")
    static let everywhere = "*"
    static let maximumHolders = 1_000
    static let closed = AccessList(protected: [everywhere])

    /// Keyed by the hash of the token.
    var holders: [String: ConfigGrant] = [:]
    /// The namespaces that need a token. Separate from the grants, so that revoking the last one does not open them.
    var protected: Set<String> = []
    /// The tokens that were granted with a keyring, encrypted with it and keyed by their hashes.
    ///
    /// Checking a signature needs its key, and a key that opens secret files must not be readable in the store.
    var encryptedTokens: [String: Data]?

    /// Returns the path to which an encrypted token is bound, so that it cannot pass for another's or for a file.
    static func path(ofToken hash: String) -> ConfigPath {
        ConfigPath(ConfigScope(namespace: everywhere, application: "tokens"), hash)
    }

    static func hash(_ token: String) -> String { SHA256.hash(data: Data(token.utf8)).hexDigits }

    func isOpen(_ namespace: String) -> Bool { protected.isDisjoint(with: [namespace, Self.everywhere]) }

    func grants(_ permission: ConfigPermission, in namespace: String, to tokenHash: String?) -> Bool {
        guard let all = tokenHash.flatMap({ holders[$0] })?.permissions else { return false }
        let given = all[namespace, default: []].union(all[Self.everywhere] ?? [])
        return permission == .read ? !given.isEmpty : given.contains(permission)
    }
}

extension AccessList {
    /// Treats a corrupt list as denying all clients.
    init(stored: Bytes?) {
        self = stored.map { ConfigLayout.decode($0) ?? .closed } ?? AccessList()
    }
}
