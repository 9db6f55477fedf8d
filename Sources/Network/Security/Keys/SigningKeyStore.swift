/// Where the instances of an issuer share their private keys.
public protocol SigningKeyStore: Sendable {
    /// Returns all keys, newest first.
    func signingKeys() async throws -> [StoredSigningKey]

    /// In one transaction: unless a key was created after `limit`, adds `key` and deletes the IDs that `retired` picks
    /// from all keys, newest first.
    ///
    /// - Returns: the keys afterwards, newest first.
    func rotate(
        to key: StoredSigningKey, unlessYoungerThan limit: Int64,
        deleting retired: @escaping @Sendable ([StoredSigningKey]) -> [String]
    ) async throws -> [StoredSigningKey]

    func deleteSigningKeys(_ ids: [String]) async throws
}

/// A private P-256 key.
public struct StoredSigningKey: Hashable, Sendable {
    public let id: String
    /// The raw scalar, 32 bytes.
    public let privateKey: [UInt8]
    /// Milliseconds since 1970.
    public let createdAt: Int64

    package init(id: String, privateKey: [UInt8], createdAt: Int64) {
        (self.id, self.privateKey, self.createdAt) = (id, privateKey, createdAt)
    }
}
