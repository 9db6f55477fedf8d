import ApusCoordination
import ApusPrimitives
import Crypto
import Foundation

/// What a token allows in a namespace. Each includes `read`.
public enum ConfigPermission: String, CaseIterable, Codable, Sendable {
    case read
    /// Drafts.
    case edit
    /// Making drafts and earlier versions live. Publishing new text, deleting and schemas need `edit` too.
    case publish
}

/// The permissions of one holder.
public struct ConfigGrant: Hashable, Codable, Sendable {
    public var holder: String
    /// By namespace; `*` stands for all.
    public var permissions: [String: Set<ConfigPermission>] = [:]
}

/// Who may do what, as it is stored.
struct AccessList: Codable, Sendable {
    static let key = Bytes(ConfigLayout.root + ".access")
    static let everywhere = "*"
    static let maximumHolders = 1_000
    static let closed = AccessList(protected: [everywhere])

    /// By the hash of the token.
    var holders: [String: ConfigGrant] = [:]
    /// Apart from the grants, so that revoking the last one does not open a namespace.
    var protected: Set<String> = []

    static func hash(_ token: String) -> String { SHA256.hash(data: Data(token.utf8)).hexDigits }

    func isOpen(_ namespace: String) -> Bool { protected.isDisjoint(with: [namespace, Self.everywhere]) }

    func grants(_ permission: ConfigPermission, in namespace: String, to tokenHash: String?) -> Bool {
        guard let all = tokenHash.flatMap({ holders[$0] })?.permissions else { return false }
        let given = all[namespace, default: []].union(all[Self.everywhere] ?? [])
        return permission == .read ? !given.isEmpty : given.contains(permission)
    }
}

extension AccessList {
    /// A damaged list lets nobody in.
    init(stored: Bytes?) {
        self = stored.map { ConfigLayout.decode($0) ?? .closed } ?? AccessList()
    }
}
