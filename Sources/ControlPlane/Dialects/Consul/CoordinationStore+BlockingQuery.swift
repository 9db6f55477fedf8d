import ApusCoordination
import ApusKV
import ApusPrimitives

extension CoordinationStore {
    func snapshot(of ranges: [KeyRange]) async throws -> (found: [[KeyValue]], revision: Revision) {
        let response = try await txn(TxnRequest(success: ranges.map { .range(RangeRequest($0)) }))
        return (response.responses.map { if case .range(let range) = $0 { range.kvs } else { [] } }, response.revision)
    }

    /// Reads a range and its index, after waiting for a change if the caller already has that index. `tombstone` is a
    /// key that is written with every deletion in the range.
    func blockingQuery(
        _ range: KeyRange, tombstone: Bytes, _ blocking: (index: Int64, wait: Duration)?
    ) async throws -> (kvs: [KeyValue], index: Int64) {
        let (found, revision) = try await snapshot(of: [range, .key(tombstone)])
        let decisive = range.end == .single && !found[0].isEmpty ? found[0] : found[0] + found[1]
        let index = decisive.map(\.modRevision.rawValue).max() ?? 1
        // An index beyond the store's is from before a restore.
        guard let blocking, index <= blocking.index, blocking.index <= revision.rawValue else {
            return (found[0], index)
        }
        do {
            try await within(blocking.wait) {
                for try await batch in try await watch(range, from: revision.next) where !batch.events.isEmpty {
                    return
                }
            }
        } catch is CoordinationError {
            // A query may return without a change. The read below fails if the store is still unavailable.
        }
        return try await blockingQuery(range, tombstone: tombstone, nil)
    }
}
