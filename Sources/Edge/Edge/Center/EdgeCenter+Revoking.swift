import ApusCoordination
import ApusFleet
import ApusPrimitives
import ApusResilience
import Logging

extension EdgeCenter {
    /// Returns the stored revocation list.
    static func revocations(in store: any CoordinationStore, prefix: String, enforcedBy listener: EdgeListener)
        -> StoredValue<RevocationList>
    {
        StoredValue<RevocationList>(
            store: store, key: prefix + "revocations", initial: RevocationList(), encode: { $0.bytes },
            decode: { bytes in
                var reader = ByteReader(bytes)
                return try RevocationList(from: &reader)
            }, didChange: { listener.enforce($0) })
    }

    /// - Parameter replacement: the serial of the one credential of `subject` that stays valid.
    func revoke(_ subject: String, except replacement: String?, by peer: EdgeCredential) async throws {
        try await revocations.change { list in
            // This center may not have seen the operator's own revocation yet, and the operator must not undo it.
            try list.check(peer.description, serial: peer.serial)
            try list.revoke(subject, except: replacement)
        }
        logger.notice("\(peer) \(replacement == nil ? "revoked" : "replaced") the credential of \(subject)")
    }

    /// Returns the bytes to append to the response to a sync: the list if the node needs it, and otherwise none.
    func revocationUpdate(for node: NodeHealth) async -> [UInt8] {
        let known: RevocationList = revocations.value
        guard !known.isEnforced(by: node) else { return [] }
        if node[.revocationVersion] < known.version { return known.bytes }
        // Either this center lags, or the store was restored from a backup. Reading the store settles which.
        do {
            try await Deadline.within(Self.storeTimeout / 2) { [revocations] in try await revocations.refresh() }
        } catch {
            return []
        }
        let latest: RevocationList = revocations.value
        return latest.isEnforced(by: node) ? [] : latest.bytes
    }
}
