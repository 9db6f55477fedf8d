import NIOCore

protocol BatchWriter: AnyObject {
    func writeBatch()
}

/// Defers writes until the event loop has read all ready sockets. One task then performs all the writes, so a peer is
/// woken once for many messages. While the loop is busy, that task keeps alternating between reads and writes.
final class WriteBatch {
    /// The buffer's size, shared by all `DirectSocket`s. Bytes that do not fit are written through NIO's channels.
    static let capacity: Int = 256 << 10

    /// The loop counts as busy when an iteration has at least this many writers. `run` then reads the sockets too.
    static let busyWriters: Int = 4
    /// The number of reads after which the batch's task yields, so that the event loop can serve timers and sockets.
    static let maxReads: Int = 256

    let reads: ReadBatch? = ReadBatch()
    private(set) var isBusy: Bool = false
    private var isScheduled: Bool = false
    private let loop: any EventLoop
    private let storage: UnsafeMutableRawBufferPointer = .allocate(byteCount: capacity, alignment: 1)
    private var storedCount: Int = 0
    private var writers: [any BatchWriter] = []

    init(on loop: any EventLoop) {
        self.loop = loop
    }

    deinit { storage.deallocate() }

    /// Stores `bytes` directly after the writer's `earlier` bytes. If other bytes already follow those, the earlier
    /// bytes are first copied to the end of the storage. Stored bytes stay valid until all writers have run.
    ///
    /// - Returns: the range in the storage of the earlier and the new bytes together; nil if there is no room.
    func store(_ bytes: UnsafeRawBufferPointer, after earlier: Range<Int>) -> Range<Int>? {
        let start = earlier.upperBound == storedCount ? earlier.lowerBound : storedCount
        let end = start + earlier.count + bytes.count
        guard end <= Self.capacity else { return nil }
        if start == storedCount, !earlier.isEmpty { copy(self.bytes(in: earlier), to: start) }
        copy(bytes, to: start + earlier.count)
        storedCount = end
        return start..<end
    }

    func bytes(in range: Range<Int>) -> UnsafeRawBufferPointer { UnsafeRawBufferPointer(rebasing: storage[range]) }

    private func copy(_ bytes: UnsafeRawBufferPointer, to offset: Int) {
        UnsafeMutableRawBufferPointer(rebasing: storage[offset...]).copyMemory(from: bytes)
    }

    func add(_ writer: any BatchWriter) {
        writers.append(writer)
        guard !isScheduled else { return }
        isScheduled = true
        loop.assumeIsolated().execute { self.run() }
    }

    private func run() {
        isBusy = writers.count >= Self.busyWriters
        write()
        var total = 0
        while isBusy, total < Self.maxReads, let count = reads?.read() {
            // Write even if `count` is 0: `read` also returns 0 when it has delivered input but more may remain.
            write()
            guard count > 0 else { break }
            total += count
        }
        isBusy = false
        isScheduled = false
    }

    private func write() {
        // Iterate by index, because a writer may add more writers.
        var index = 0
        while index < writers.count {
            writers[index].writeBatch()
            index += 1
        }
        writers.removeAll(keepingCapacity: true)
        storedCount = 0
    }
}
