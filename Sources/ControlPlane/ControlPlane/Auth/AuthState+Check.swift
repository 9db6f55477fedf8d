import ApusEtcdAPI
import ApusKV
import ApusPrimitives

/// Permission checks. A read is checked just before it runs. A write is checked when its log entry is applied rather
/// than when it is proposed, because the caller's permissions may change in between.
extension AuthState {
    /// Checks that the caller may run a key or lease command. `store` supplies the keys attached to each lease, because
    /// revoking a lease, or attaching another key to it, needs write permission for all of those keys.
    func check(_ caller: Caller?, _ command: Command, on store: KVStore) throws(EtcdError) {
        guard isEnabled else { return }
        switch command {
        case .put(let request): try check(caller, put: request, on: store)
        case .delete(let request): try check(caller, delete: request)
        case .txn(let request): try check(caller, txn: request, on: store)
        case .revoke(let id): try check(caller, lease: id, on: store)
        // As in etcd, granting a lease and compacting the history need no permission.
        case .grant, .compact: break
        }
    }

    func check(_ caller: Caller?, range: KeyRange) throws(EtcdError) {
        try check(caller, range, \.readable)
    }

    func check(_ caller: Caller?, range request: RangeRequest) throws(EtcdError) {
        try check(caller, range: request.range)
    }

    func check(_ caller: Caller?, txn request: TxnRequest, on store: KVStore) throws(EtcdError) {
        guard isEnabled else { return }
        for compare in request.compares { try check(caller, range: compare.range) }
        for operations in [request.success, request.failure] {
            for operation in operations {
                switch operation {
                case .range(let request): try check(caller, range: request.range)
                case .put(let request): try check(caller, put: request, on: store)
                case .delete(let request): try check(caller, delete: request)
                case .txn(let nested): try check(caller, txn: nested, on: store)
                }
            }
        }
    }

    /// Requires write permission for the keys attached to a lease, because revoking the lease deletes them.
    func check(_ caller: Caller?, lease id: LeaseID, on store: KVStore) throws(EtcdError) {
        guard isEnabled, !isRoot(caller) else { return }
        for key in store.keys(attachedTo: id) { try check(caller, .key(key), \.writable) }
    }

    /// Checks that the caller may list the keys attached to a lease, which needs read permission for each of them.
    func check(_ caller: Caller?, keysOf id: LeaseID, on store: KVStore) throws(EtcdError) {
        guard isEnabled else { return }
        guard let caller else { throw .userEmpty }
        guard !isRoot(caller) else { return }
        for key in store.keys(attachedTo: id) { try check(caller, range: .key(key)) }
    }

    /// Checks that the caller has the root role, which most Cluster, Maintenance and Auth calls require.
    func checkRoot(_ caller: Caller?) throws(EtcdError) {
        guard isEnabled else { return }
        guard let caller, !caller.user.isEmpty else { throw .userEmpty }
        guard let user = users[caller.user] else { throw .userNotFound }
        guard user.isRoot else { throw .permissionDenied }
    }

    func check(_ caller: Caller?, readingUser name: String) throws(EtcdError) {
        do {
            try checkRoot(caller)
        } catch {
            guard let caller, caller.user == name else { throw error }
        }
    }

    func check(_ caller: Caller?, readingRole name: String) throws(EtcdError) {
        do {
            try checkRoot(caller)
        } catch {
            guard let caller, users[caller.user]?.roles.contains(name) == true else { throw error }
        }
    }

    private func check(_ caller: Caller?, put request: PutRequest, on store: KVStore) throws(EtcdError) {
        try check(caller, .key(request.key), \.writable)
        if request.lease != .none { try check(caller, lease: request.lease, on: store) }
        // Returning the previous value needs read permission.
        if request.previous { try check(caller, range: .key(request.key)) }
    }

    private func check(_ caller: Caller?, delete request: DeleteRangeRequest) throws(EtcdError) {
        try check(caller, request.range, \.writable)
        if request.previous { try check(caller, range: request.range) }
    }

    private func check(
        _ caller: Caller?, _ range: KeyRange, _ allowed: (AuthRole) -> KeyIntervals
    ) throws(EtcdError) {
        guard isEnabled else { return }
        guard let caller, caller.authRevision > 0 else { throw .userEmpty }
        guard caller.authRevision >= revision else { throw .oldAuthRevision }
        guard let user = users[caller.user] else { throw .permissionDenied }
        if user.isRoot { return }
        let sets = user.roles.compactMap { roles[$0] }.map(allowed)
        guard Self.cover(range, by: sets) else { throw .permissionDenied }
    }

    private func isRoot(_ caller: Caller?) -> Bool {
        caller.flatMap { users[$0.user] }?.isRoot ?? false
    }

    /// Returns whether every key of `range` is in at least one of `sets`.
    private static func cover(_ range: KeyRange, by sets: [KeyIntervals]) -> Bool {
        guard !range.start.isEmpty else { return false }
        // If the range is empty, check only its start key. Appending a zero byte gives the next possible key.
        let end = range.isEmpty ? Bytes(range.start.array + [0]) : range.firstKeyAfter
        var reached = range.start
        while end.map({ reached < $0 }) ?? true {
            var next: Bytes?
            for set in sets {
                switch set.reach(from: reached) {
                case .nowhere: break
                case .before(let key): next = next.map { max($0, key) } ?? key
                case .unbounded: return true
                }
            }
            guard let next else { return false }
            reached = next
        }
        return true
    }
}
