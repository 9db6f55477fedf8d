import ApusPrimitives
import DequeModule

package final class TelemetryQueue: Sendable {
    let sampling: TraceSampling
    /// Nil for a signal that is not wanted.
    package let spans: TelemetryLane<SpanRecord>?
    package let logs: TelemetryLane<LogRecord>?

    /// - Parameter maxBytes: the limit for each signal.
    package init(sampling: TraceSampling, spans: Bool, logs: Bool, maxBytes: Int) {
        self.sampling = sampling
        self.spans = spans ? TelemetryLane(maxBytes: maxBytes) : nil
        self.logs = logs ? TelemetryLane(maxBytes: maxBytes) : nil
    }
}

/// The queue of one signal, oldest first. Producers never block: records that do not fit are dropped and counted.
package struct TelemetryLane<Record: BoundedRecord>: Sendable {
    private struct State {
        var records: Deque<(record: Record, bytes: Int)> = []
        var bytes = 0
        var dropped = 0
    }

    private let state = Locked(State())
    private let maxBytes: Int

    init(maxBytes: Int) {
        self.maxBytes = maxBytes
    }

    package var bytes: Int { state.withLock { $0.bytes } }

    /// Returns whether there is room for a record, and counts a drop if not.
    func admits() -> Bool {
        state.withLock { state in
            if state.bytes >= maxBytes { state.dropped += 1 }
            return state.bytes < maxBytes
        }
    }

    func append(_ record: Record) {
        let bytes = record.byteCount
        state.withLock { state in
            state.records.append((record, bytes))
            state.bytes += bytes
        }
    }

    /// Removes and returns the oldest records, until their size reaches `limit`.
    package func take(bytes limit: Int) -> [Record] {
        state.withLock { state in
            var (taken, bytes) = ([Record](), 0)
            while bytes < limit, let first = state.records.popFirst() {
                taken.append(first.record)
                bytes += first.bytes
            }
            state.bytes -= bytes
            return taken
        }
    }

    /// Returns the number of records dropped since the last call.
    package func takeDropped() -> Int { state.withLock { exchange(&$0.dropped, with: 0) } }
}
