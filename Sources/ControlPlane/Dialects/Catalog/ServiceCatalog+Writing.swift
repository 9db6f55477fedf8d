import ApusCoordination
import ApusJSON
import ApusKV
import ApusPrimitives

/// All of these throw `Problem` 400 for an invalid registration, and the store's errors.
extension ServiceCatalog {
    static let maximumInstances = 100_000

    /// Replaces the instance with the same ID, and starts its TTLs.
    func register(_ registration: Registration) async throws {
        try await modify(registration.key, renewing: { _ in true }) { $0 = registration }
    }

    /// - Returns: whether it was registered.
    @discardableResult
    func deregister(service: String, id: String) async throws -> Bool {
        try await modify(InstanceKey(service: service, id: id)) { $0 = nil }
    }

    /// Returns whether the instance is registered. `change` may be called more than once.
    @discardableResult
    func update(service: String, id: String, _ change: (inout Registration) throws -> Void) async throws -> Bool {
        try await modify(InstanceKey(service: service, id: id)) { stored in
            guard var registration = stored else { return }
            try change(&registration)
            stored = registration
        }
    }

    /// Sets the status of a TTL check, or of all of an instance, and restarts the TTL.
    ///
    /// - Returns: whether the instance is registered.
    @discardableResult
    func heartbeat(
        service: String, id: String, check: String? = nil, status: InstanceHealth = .passing, output: String = ""
    ) async throws -> Bool {
        let key = InstanceKey(service: service, id: id)
        let output = HealthCheck.shortened(output)
        let isMeant = { (candidate: HealthCheck) in candidate.ttl != nil && (check ?? candidate.id) == candidate.id }
        let known = read { $0[key]?.checks ?? [] }.filter(isMeant)
        if known.count == 1, known[0].status == status, known[0].output == output,
            try await renewedLease(of: known[0], key) != nil
        {
            return true
        }
        return try await modify(key, renewing: isMeant) { stored in
            for var check in stored?.checks ?? [] where isMeant(check) {
                (check.status, check.output) = (status, output)
                stored?[check: check.id] = check
            }
        }
    }

    /// Atomically reads, changes and writes a registration, where nil means none. Returns whether one existed before.
    ///
    /// `renewing` selects the TTL checks to restart. New ones are always started.
    @discardableResult
    func modify(
        _ key: InstanceKey, renewing: (HealthCheck) -> Bool = { _ in false },
        _ change: (inout Registration?) throws -> Void
    ) async throws -> Bool {
        try await retryingConflicts {
            let kv = try await store.get(key.record)
            // If the store lost the registration and it has not been written back yet, do that first.
            let lost = replica.withLock { $0.doubts[key] }.flatMap { mismatch in
                mismatch.isLost && mismatch.known.dialect != nil && mismatch.listed?.revision == kv?.modRevision
                    ? mismatch : nil
            }
            if let lost {
                try await write(lost.known, as: key, over: kv?.modRevision ?? .zero) { _ in true }
                return nil
            }
            let old = kv.flatMap(Registration.init(stored:))
            var new = old
            try change(&new)
            if new == old && new?.checks.contains(where: renewing) != true { return old != nil }
            try new?.validate()
            guard old != nil || read(\.count) < Self.maximumInstances else {
                throw Problem.tooManyRequests("The registry is full: it holds \(Self.maximumInstances) instances.")
            }
            let isWritten = try await write(new, as: key, over: kv?.modRevision ?? .zero) {
                renewing($0) || old?[check: $0.id]?.kind != $0.kind
            }
            return isWritten ? old != nil : nil
        }
    }

    /// Returns false if the stored registration is no longer at `revision`. A heartbeat key is always written together
    /// with its registration, so a health verdict on an older revision cannot override it.
    @discardableResult
    func write(
        _ registration: Registration?, as key: InstanceKey, over revision: Revision,
        renewing: (HealthCheck) -> Bool = { _ in false }
    ) async throws -> Bool {
        var request = TxnRequest(compares: [.unchanged(key.record, since: revision)])
        if let registration {
            request.success = [
                .put(PutRequest(key: key.record, value: try registration.encoded(), lease: registration.lease))
            ]
            for check in registration.checks where renewing(check) {
                if let put = try await heartbeatKey(of: check, key) { request.success.append(.put(put)) }
            }
        } else {
            request.success = [.key(key.record), .prefix(key.heartbeats)].map { .delete(DeleteRangeRequest($0)) }
        }
        request.success.append(.put(PutRequest(key: InstanceKey.writeCounter, value: .empty)))
        do {
            let response = try await store.txn(request)
            if response.succeeded { try await catchUp(to: response.revision) }
            return response.succeeded
        } catch let error as CoordinationError where error.code == .leaseNotFound {
            return false
        }
    }

    private func heartbeatKey(of check: HealthCheck, _ key: InstanceKey) async throws -> PutRequest? {
        guard let seconds = check.ttl?.leaseSeconds else { return nil }
        let renewed = try await renewedLease(of: check, key)
        let lease = if let renewed { renewed } else { try await store.grantLease(ttlSeconds: seconds).id }
        return PutRequest(key: key.heartbeats + Bytes(check.id), value: Bytes("\(seconds)"), lease: lease)
    }

    /// Renews the check's lease. Returns nil if it has no live lease with the right TTL.
    private func renewedLease(of check: HealthCheck, _ key: InstanceKey) async throws -> LeaseID? {
        guard let heartbeat = read({ $0.heartbeats[key]?[check.id] }), heartbeat.seconds == check.ttl?.leaseSeconds
        else { return nil }
        return try await store.renew(heartbeat.lease) ? heartbeat.lease : nil
    }
}
