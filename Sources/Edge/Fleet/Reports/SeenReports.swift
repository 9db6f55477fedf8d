package import ApusPrimitives

/// The reports seen so far, as runs of sequence numbers. They can arrive out of order when a device changes nodes.
///
/// At its bounds it forgets old runs, so a very late duplicate can pass. It never drops a new report.
package struct SeenReports: Sendable {
    private struct Stream {
        var runs: [ClosedRange<Int>] = []
        var used = 0
    }

    /// The limit across all streams, so that the encoded set fits into one request to the control plane.
    package static let maxRuns = 50_000
    package static let maxRunsOfStream = 64

    private var streams: [UInt64: Stream] = [:]
    private var clock = 0
    package private(set) var runCount = 0

    package init() {}

    package func contains(_ report: EdgeReport) -> Bool {
        streams[report.stream]?.runs.contains { $0.contains(report.sequence) } ?? false
    }

    /// Returns the reports that have not been seen, without duplicates.
    package func new(among reports: [EdgeReport]) -> [EdgeReport] {
        var taken = Set<[UInt64]>()
        return reports.filter { !contains($0) && taken.insert([$0.stream, UInt64($0.sequence)]).inserted }
    }

    /// - Returns: whether it is new.
    @discardableResult
    package mutating func insert(_ report: EdgeReport) -> Bool {
        guard !contains(report) else { return false }
        var runs = streams[report.stream]?.runs ?? []
        runCount -= runs.count
        var (low, high) = (report.sequence, report.sequence)
        var index = runs.firstIndex { $0.lowerBound > high } ?? runs.count
        if index < runs.count, runs[index].lowerBound == high + 1 { high = runs.remove(at: index).upperBound }
        if index > 0, runs[index - 1].upperBound == low - 1 {
            index -= 1
            low = runs.remove(at: index).lowerBound
        }
        runs.insert(low...high, at: index)
        if runs.count > Self.maxRunsOfStream { runs.removeFirst() }
        (runCount, clock) = (runCount + runs.count, clock + 1)
        streams[report.stream] = Stream(runs: runs, used: clock)
        if runCount > Self.maxRuns { forgetOldest() }
        return true
    }

    private var oldestFirst: [(key: UInt64, value: Stream)] { streams.sorted { $0.value.used < $1.value.used } }

    /// Evicts the least recently used streams, a tenth of the limit at a time to amortize the sorting.
    private mutating func forgetOldest() {
        for (id, stream) in oldestFirst where runCount > Self.maxRuns / 10 * 9 {
            (streams[id], runCount) = (nil, runCount - stream.runs.count)
        }
    }

    package init(from reader: inout ByteReader) throws {
        let list = try reader.readList { reader in
            let id = try reader.read(UInt64.self)
            let runs = try reader.readList { reader in
                let low = try reader.readCount()
                return low...low + (try reader.readCount())
            }
            return (id, runs)
        }
        for (id, runs) in list {
            (runCount, clock) = (runCount + runs.count, clock + 1)
            streams[id] = Stream(runs: runs, used: clock)
        }
    }

    package func write(to writer: inout ByteWriter) {
        writer.write(list: oldestFirst) { stream, writer in
            writer.write(stream.key)
            writer.write(list: stream.value.runs) { run, writer in
                writer.write(count: run.lowerBound)
                writer.write(count: run.count - 1)
            }
        }
    }
}
