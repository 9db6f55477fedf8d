import ApusApp
import ApusCoordination
import ApusKV
import ApusPrimitives

/// The deleted accounts whose mails are yet to be erased: a list for each mail instance, in the coordination store.
///
/// An instance that is down catches up when it returns, and one scan of the files serves many accounts.
struct MailErasures: Sendable {
    private static let instances: String = "shop/mail/instances/"

    let store: any CoordinationStore
    let instance: String

    /// Makes this instance receive all later requests. Unlike its entry in the registry, the key outlives the process.
    func register() async throws { _ = try await store.putIfAbsent(Bytes(Self.instances + instance), Bytes(instance)) }

    func add(_ account: MailRPC.Account) async throws {
        guard Identifiers.isRecordID(account.userID) else { throw FieldErrors.fail("userID", "must be an identifier") }
        try await register()
        for entry in try await store.list(prefix: Bytes(Self.instances)).kvs {
            let prefix: String = Self.prefix(of: entry.value.text)
            // A repeated request has no digest, and must not replace one that is still pending.
            _ = try await store.putIfAbsent(Bytes(prefix + account.userID), Bytes(account.addressDigest ?? ""))
        }
    }

    func apply(to mails: MailService) async throws {
        let prefix = Bytes(Self.prefix(of: instance))
        let entries: [KeyValue] = try await store.list(prefix: prefix).kvs
        guard !entries.isEmpty else { return }
        try await mails.forget(
            entries.map {
                MailRPC.Account(
                    userID: String(decoding: $0.key.array.dropFirst(prefix.count), as: UTF8.self),
                    addressDigest: $0.value.text)
            })
        for entry in entries { _ = try await store.delete(entry.key) }
    }

    private static func prefix(of instance: String) -> String { "shop/mail/erasures/\(instance)/" }
}
