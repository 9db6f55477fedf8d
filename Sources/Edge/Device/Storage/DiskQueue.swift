package import ApusFleet
import ApusPrimitives
package import ApusStorage
import DequeModule

/// A bounded queue in an on-disk log, with a copy in memory. It must be used from one thread.
///
/// Each record holds the number of the oldest pending item, and any new items. A checkpoint holds all pending items, so
/// the files stay within about three times the bound.
package final class DiskQueue {
    private static let prefix = "queue-"
    /// The log grows by at least this many bytes before it is compacted.
    private static let minLogBytes = 64 * 1024
    /// The overhead that is counted for each item.
    private static let itemBytes = 2

    private let installation: Installation
    private let maxBytes: Int
    private let overflow: QueueOverflow
    private var log: SegmentedLog?
    private var failure: EdgeError?
    private var items = Deque<[UInt8]>()
    private var first = 0
    private var bytes = 0
    package private(set) var dropped = 0

    /// - Throws: `DiskError`, `SegmentedLog.Damage`.
    package init(in path: String, maxBytes: Int, overflow: QueueOverflow, disk: Disk) throws {
        installation = EdgeStorage.installation(at: path, disk: disk)
        (self.maxBytes, self.overflow) = (maxBytes, overflow)
        do {
            try open()
        } catch let error as DiskError where error.isFull {
            // There is no log yet, so nothing is lost. The first append tries to open it again.
        }
    }

    package var count: Int { items.count }

    private var directory: DiskFolder { installation.folder }

    /// Returns when all of `new` are on the disk.
    ///
    /// - Throws: `EdgeError` `.queueFull` and `.diskFull`, which change nothing; `.storage`.
    package func append(_ new: [[UInt8]]) throws(EdgeError) {
        if let failure { throw failure }
        var (excess, drops) = (new.reduce(bytes - maxBytes) { $0 + Self.size($1) }, 0)
        while excess > 0 {
            guard overflow == .dropOldest, drops < items.count else {
                throw EdgeError(
                    .queueFull, "the queue in \(directory.path) is full: \(count) reports, at most \(maxBytes) bytes")
            }
            (excess, drops) = (excess - Self.size(items[drops]), drops + 1)
        }
        do {
            try write(Self.record(first: first + drops, new))
            try log?.sync()
        } catch {
            throw classify(error)
        }
        apply(first: first + drops, new)
        dropped += drops
        compact()
    }

    /// Returns the oldest items, at least one unless the queue is empty, and the `end` to pass to `remove(before:)`.
    package func oldest(maxBytes: Int) -> (items: [[UInt8]], end: Int) {
        var (taken, size): ([[UInt8]], Int) = ([], 0)
        for item in items {
            size += Self.size(item)
            guard taken.isEmpty || size <= maxBytes else { break }
            taken.append(item)
        }
        return (taken, first + taken.count)
    }

    /// Removes items without syncing, and ignores errors. Items that reappear after a crash are deduplicated upstream.
    package func remove(before end: Int) {
        guard end > first else { return }
        apply(first: end, [])
        guard failure == nil else { return }
        do {
            try write(Self.record(first: end, []))
            compact()
        } catch {
            _ = classify(error)
        }
    }

    private func write(_ record: [UInt8]) throws {
        do {
            try appendToLog(record)
        } catch let error as DiskError where error.isFull && items.isEmpty && log?.bytesSinceCheckpoint ?? 0 > 0 {
            // The log itself may fill the disk, and compacting it needs space. The queue is empty, so delete the log.
            log = nil
            for segment in try directory.numbers(Self.prefix) {
                try installation.remove([DiskFolder.name(Self.prefix, segment)])
                try directory.sync()
            }
            try appendToLog(record)
        }
    }

    private func appendToLog(_ record: [UInt8]) throws {
        if log == nil { try open() }
        if (try? log?.reserve(record.count, ahead: 4096)) == nil { try log?.reserve(record.count, ahead: 0) }
        try log?.append(record)
    }

    private func open() throws {
        log = try SegmentedLog(in: installation, prefix: Self.prefix, checkpoint: Self.record(first: first, [])) {
            payload, position in
            var reader = ByteReader(payload)
            let oldest = try reader.readCount()
            if position.byte == 0 { first = oldest }
            apply(first: oldest, try reader.readList { try $0.readBlob() })
        }
        try log?.removeSegments { _ in true }
        try installation.recordAll(SegmentedLog.parts(in: directory, prefix: Self.prefix))
    }

    private func compact() {
        guard let log, log.end.byte > 2 * bytes + Self.minLogBytes else { return }
        do {
            try log.roll(checkpoint: Self.record(first: first, Array(items)), spare: 0)
            try log.removeSegments { _ in true }
        } catch {
            if classify(error).code == .diskFull { try? directory.remove("draft") }
        }
    }

    private func apply(first oldest: Int, _ new: [[UInt8]]) {
        items += new
        bytes = new.reduce(bytes) { $0 + Self.size($1) }
        while first < oldest, let item = items.popFirst() { (first, bytes) = (first + 1, bytes - Self.size(item)) }
        first = max(first, oldest)
    }

    /// Converts a disk error. Unless the disk is full, the queue fails: only a restart can determine what was written.
    private func classify(_ error: any Error) -> EdgeError {
        if (error as? DiskError)?.isFull == true { return EdgeError(.diskFull, "the disk is full: cannot \(error)") }
        let broken = EdgeError(.storage, "the queue rejects all reports until a restart: cannot \(error)")
        failure = broken
        return broken
    }

    private static func size(_ item: [UInt8]) -> Int { item.count + itemBytes }

    private static func record(first: Int, _ items: [[UInt8]]) -> [UInt8] {
        ByteWriter.bytes {
            $0.write(count: first)
            $0.write(list: items) { $1.write(blob: $0) }
        }
    }
}
