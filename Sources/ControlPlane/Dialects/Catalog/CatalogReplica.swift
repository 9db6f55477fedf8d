import ApusCoordination
import ApusKV
import ApusPrimitives

/// Keeps a `CatalogTable` in sync with the store's listings and events, and detects possible data loss.
struct CatalogReplica: Sendable {
    /// A decoded key of the store. Decoding happens before the lock is taken.
    enum Entry: Sendable {
        /// Nil: deleted or invalid.
        case registration(InstanceKey, Registration?)
        case heartbeat(InstanceKey, check: String, CatalogTable.Heartbeat?)
        case writeCount(Int64)
        case unrelated

        init(_ kv: KeyValue, isDeleted: Bool = false) {
            if case (let key, nil)? = InstanceKey.parse(kv.key, under: ServiceInstance.keyPrefix) {
                self = .registration(key, isDeleted ? nil : Registration(stored: kv))
            } else if case (let key, let check?)? = InstanceKey.parse(kv.key, under: InstanceKey.heartbeatPrefix) {
                let heartbeat = CatalogTable.Heartbeat(lease: kv.lease, seconds: Int64(kv.value.text) ?? 0)
                self = .heartbeat(key, check: check, isDeleted ? nil : heartbeat)
            } else {
                self = kv.key == InstanceKey.writeCounter ? .writeCount(kv.version) : .unrelated
            }
        }
    }

    /// A registration that a listing lacked or had in an older version: either it changed meanwhile, or the store lost
    /// it. The table keeps the known version until that is resolved.
    struct Doubt: Equatable, Sendable {
        let known: Registration
        let listed: Registration?
        /// Whether the store has certainly lost data.
        let isLost: Bool
    }

    var table = CatalogTable()
    /// Since when the store has been reachable; nil while it is not.
    var liveSince: MonotonicTime?
    /// The table includes every write through this revision; zero before the first listing.
    private(set) var revision = Revision.zero
    private(set) var doubts: [InstanceKey: Doubt] = [:]
    private var listedAt = Revision.zero
    private var writeCount: Int64 = 0

    mutating func list(_ entries: [Entry], at revision: Revision, lostHistory: Bool, now: MonotonicTime) {
        let (known, unresolved, formerCount) = (table.services.values.flatMap(\.values), doubts, writeCount)
        (doubts, writeCount) = ([:], 0)
        table.removeHeartbeats()
        var listed: [InstanceKey: Registration] = [:]
        for entry in entries {
            if case .registration(let key, let registration) = entry {
                listed[key] = registration
            } else {
                take(entry, now: now)
            }
        }
        for registration in known {
            let key = registration.key
            if let found = listed[key], registration.dialect == nil || found.updatedAt >= registration.updatedAt {
                continue
            }
            let isLost = lostHistory || writeCount < formerCount || unresolved[key]?.isLost == true
            doubts[key] = Doubt(known: registration, listed: listed.removeValue(forKey: key), isLost: isLost)
        }
        for (key, registration) in listed { table.set(key, to: registration, at: now) }
        (self.revision, listedAt, liveSince) = (revision, revision, now)
    }

    mutating func apply(_ entry: Entry, at revision: Revision, now: MonotonicTime) {
        if revision > listedAt {
            take(entry, now: now)
            self.revision = revision
        } else if case .registration(let key, nil) = entry, let mismatch = doubts[key] {
            // An event from before the listing shows that the deletion was intentional.
            dismiss(mismatch, now: now)
        }
    }

    /// Resolves a mismatch in favour of the store.
    mutating func dismiss(_ mismatch: Doubt, now: MonotonicTime) {
        if doubts[mismatch.known.key] == mismatch { take(.registration(mismatch.known.key, mismatch.listed), now: now) }
    }

    private mutating func take(_ entry: Entry, now: MonotonicTime) {
        switch entry {
        case .registration(let key, let registration):
            doubts[key] = nil
            table.set(key, to: registration, at: now)
        case .heartbeat(let key, let check, let heartbeat): table.setHeartbeat(heartbeat, of: key, check: check)
        case .writeCount(let count): writeCount = count
        case .unrelated: break
        }
    }
}
