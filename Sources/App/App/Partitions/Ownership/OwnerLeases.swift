import ApusCoordination
import ApusKV
import ApusPrimitives
import Foundation

/// The keys of one process below `apus/partitions/APPLICATION/`: `candidates/PROCESS`, and `owners/NUMBER` with its name.
struct OwnerLeases: Sendable {
    private static let ttlSeconds: Int64 = 5

    private let store: any CoordinationStore
    private let prefix: String
    private let process: String
    private let lease: Locked<LeaseID?> = Locked(nil)

    init(store: any CoordinationStore, application: String, process: String) {
        self.store = store
        self.process = process
        prefix = "apus/partitions/\(application)/"
    }

    var isEmbedded: Bool { store is EmbeddedStore }

    /// Returns a random text that is equal for all processes of this control plane.
    ///
    /// Its key is beside the prefix, because the keys below it are those of owners and candidates.
    func identity() async throws -> String {
        let key = Bytes(String(prefix.dropLast()))
        while true {
            if let entry = try await store.get(key) { return entry.value.text }
            _ = try await store.putIfAbsent(key, Bytes(UUID().uuidString))
        }
    }

    /// Keeps the lease alive. Returns false if it had expired, in which case the process has a new one without keys.
    func renew() async throws -> Bool {
        let known = lease.withLock { $0 }
        if let known {
            do {
                _ = try await store.keepAlive(known)
                return true
            } catch let error as CoordinationError where error.code == .leaseNotFound {}
        } else {
            // Names are unique, so these keys are those of an earlier run. So are all keys of an embedded store.
            for entry in try await store.list(prefix: Bytes(prefix)).kvs
            where entry.value.text == process || isEmbedded {
                try await delete(entry.key, ifHeldBy: entry.lease)
            }
        }
        let granted = try await store.grantLease(ttlSeconds: Self.ttlSeconds)
        lease.withLock { $0 = granted.id }
        return known == nil
    }

    /// Another process with the same name is shown under its lease, so that neither takes the other's keys for its own.
    func read() async throws -> OwnerPlan.View {
        var view = OwnerPlan.View()
        for entry in try await store.list(prefix: Bytes(prefix)).kvs {
            let name = entry.value.text == process && entry.lease != current ? "\(entry.lease)" : entry.value.text
            if let number = Int(entry.key.text.trimmingPrefix("\(prefix)owners/")) {
                view.owners[number] = name
            } else {
                view.candidates.append(name)
            }
        }
        return view
    }

    func setCandidate(_ isCandidate: Bool) async throws {
        let key = Bytes("\(prefix)candidates/\(process)")
        guard isCandidate else { return try await delete(key, ifHeldBy: current) }
        _ = try await store.putIfAbsent(key, Bytes(process), lease: current)
    }

    func claim(_ number: Int) async throws -> Bool {
        try await store.putIfAbsent(key(of: number), Bytes(process), lease: current) != nil
    }

    func confirm(_ number: Int) async throws {
        guard try await store.get(key(of: number))?.lease == current else { throw PartitionFence.error }
    }

    func release(_ number: Int) async throws { try await delete(key(of: number), ifHeldBy: current) }

    func revoke() async throws { try await store.revokeLease(current) }

    private var current: LeaseID { lease.withLock { $0 } ?? LeaseID.none }

    private func key(of number: Int) -> Bytes { Bytes("\(prefix)owners/\(number)") }

    private func delete(_ key: Bytes, ifHeldBy lease: LeaseID) async throws {
        var request = TxnRequest(compares: [Compare(key: key, .lease(lease))])
        request.success = [.delete(DeleteRangeRequest(.key(key)))]
        _ = try await store.txn(request)
    }
}
