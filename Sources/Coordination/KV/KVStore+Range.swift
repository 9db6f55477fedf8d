import ApusPrimitives

extension KVStore {
    /// Reads a range.
    ///
    /// At the current revision, it takes O(log n) plus the size of the result, even for a count. At an older one, or
    /// with sorting or revision filters, it scans the whole range.
    /// - Throws: `emptyKey`, `compacted`, `futureRevision`.
    public func range(_ request: RangeRequest) throws(KVError) -> RangeResponse {
        guard !request.range.start.isEmpty else { throw .emptyKey }
        try checkReadable(request.revision)
        return read(request, changes: 0)
    }

    func checkReadable(_ revision: Revision) throws(KVError) {
        guard revision > .zero else { return }
        if revision.rawValue > current { throw .futureRevision }
        if revision.rawValue < compacted { throw .compacted(compactedRevision) }
    }

    /// `changes` is the number of changes that the enclosing transaction has made so far. The read sees them.
    func read(_ request: RangeRequest, changes: Int64) -> RangeResponse {
        let isCurrent = request.revision <= .zero || request.revision.rawValue == current && changes == 0
        var response = RangeResponse(
            revision: Revision(current + (changes > 0 ? 1 : 0)), kvs: [], more: false, count: 0)
        if isCurrent, request.range.end == .single {
            response.kvs = live[request.range.start].map { [$0.kv] } ?? []
        } else if isCurrent {
            let bounds = liveBounds(of: request.range)
            response.count = bounds.count
            guard !request.countOnly else { return response }
            response.kvs = liveKeyValues(bounds, for: request)
            request.arrange(&response)
            return response
        } else {
            response.kvs = keyValues(in: request.range, asOf: request.revision.rawValue)
        }
        response.count = response.kvs.count
        if request.countOnly {
            response.kvs = []
        } else {
            request.arrange(&response)
        }
        return response
    }

    /// Returns the positions of the keys of `range` among all existing keys.
    func liveBounds(of range: KeyRange) -> Range<Int> {
        let low = live.count(below: range.start)
        switch range.end {
        case .single: return low..<(live[range.start] == nil ? low : low + 1)
        case .before(let end): return low..<max(low, live.count(below: end))
        case .unbounded: return low..<live.count
        }
    }

    /// Returns the key-values at `bounds`. If sorting and filters allow it, only the limit plus one are fetched.
    private func liveKeyValues(_ bounds: Range<Int>, for request: RangeRequest) -> [KeyValue] {
        var offsets = bounds
        if request.limit > 0, request.limit < bounds.count, !request.hasRevisionFilters {
            switch (request.sortOrder, request.sortTarget) {
            case (.none, _), (.ascend, .key): offsets = bounds.prefix(request.limit + 1)
            case (.descend, .key): offsets = bounds.suffix(request.limit + 1)
            default: break
            }
        }
        var kvs: [KeyValue] = []
        kvs.reserveCapacity(offsets.count)
        var cursor = live.cursor(at: offsets.lowerBound)
        while kvs.count < offsets.count, let entry = cursor.next() { kvs.append(entry.value.kv) }
        return kvs
    }

    /// Returns the key-values as of revision `main`, sorted by key.
    func keyValues(in range: KeyRange, asOf main: Int64) -> [KeyValue] {
        if range.end == .single { return version(of: range.start, asOf: main).map { [$0.kv] } ?? [] }
        var kvs: [KeyValue] = []
        var lives = live.cursor(from: range.start)
        var pasts = past.runs.cursor(from: VersionKey(key: range.start, point: .start(of: 0)))
        var nextLive = lives.next()
        var nextPast = pasts.next()
        while let key = [nextLive?.key, nextPast?.key.key].compactMap({ $0 }).min(), range.contains(key) {
            if let kv = version(of: key, asOf: main)?.kv { kvs.append(kv) }
            if nextLive?.key == key { nextLive = lives.next() }
            if nextPast?.key.key == key {
                pasts = past.runs.cursor(from: VersionKey(key: key, point: .end(of: .max)))
                nextPast = pasts.next()
            }
        }
        return kvs
    }

    /// Returns the version of `key` as of revision `main`, or nil if the key was absent.
    func version(of key: Bytes, asOf main: Int64) -> Record? {
        change(of: key, atOrBelow: .end(of: main)).flatMap { $0.isDeletion ? nil : $0 }
    }

    /// The last change of `key` up to `point`, which may be its deletion.
    func change(of key: Bytes, atOrBelow point: Point) -> Record? {
        if let record = live[key], record.point <= point { return record }
        return past.last(atOrBelow: VersionKey(key: key, point: point))
    }
}

extension RangeRequest {
    var hasRevisionFilters: Bool {
        minModRevision != .zero || maxModRevision != .zero || minCreateRevision != .zero || maxCreateRevision != .zero
    }

    /// Filters, sorts and truncates key-values that are sorted by key, in the same order of steps as etcd.
    func arrange(_ response: inout RangeResponse) {
        if hasRevisionFilters {
            response.kvs.removeAll { kv in
                minModRevision != .zero && kv.modRevision < minModRevision
                    || maxModRevision != .zero && kv.modRevision > maxModRevision
                    || minCreateRevision != .zero && kv.createRevision < minCreateRevision
                    || maxCreateRevision != .zero && kv.createRevision > maxCreateRevision
            }
        }
        // etcd fetches one more than the limit before it sorts by a target for which no order was given.
        if sortOrder == .none, !hasRevisionFilters, limit > 0, response.kvs.count > limit {
            response.kvs.removeSubrange((limit + 1)...)
        }
        sort(&response.kvs)
        if limit > 0, response.kvs.count > limit {
            response.kvs.removeSubrange(limit...)
            response.more = true
        }
        if keysOnly {
            for index in response.kvs.indices { response.kvs[index].value = .empty }
        }
    }

    /// Sorts stably, so ties stay in key order.
    private func sort(_ kvs: inout [KeyValue]) {
        switch sortTarget {
        case .key:
            if sortOrder == .descend { kvs.reverse() }
        case .version: sort(&kvs) { $0.version }
        case .create: sort(&kvs) { $0.createRevision }
        case .mod: sort(&kvs) { $0.modRevision }
        case .value: sort(&kvs) { $0.value }
        }
    }

    private func sort(_ kvs: inout [KeyValue], by part: (KeyValue) -> some Comparable) {
        if sortOrder == .descend {
            kvs.sort { part($1) < part($0) }
        } else {
            kvs.sort { part($0) < part($1) }
        }
    }
}
