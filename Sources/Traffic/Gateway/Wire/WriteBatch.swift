import NIOCore

protocol BatchWriter: AnyObject {
    func writeBatch()
}

/// Collects an event loop's socket writes, and performs them together after the loop has read all ready sockets.
/// A peer process then gets many messages at the same time, and wakes up once instead of once for each message.
final class WriteBatch {
    /// The buffer's size, shared by all `DirectSocket`s. Bytes that do not fit are written through NIO's channels.
    static let capacity: Int = 256 << 10

    /// The event loop counts as busy if at least this many writers are waiting. The batch then alternates between
    /// writing and reading the sockets itself, which is cheaper than reading through NIO.
    static let busyWriters: Int = 4
    /// The number of reads after which a busy batch stops, so that the event loop can serve timers and other sockets.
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

    /// Appends `bytes` to a writer's pending output, which is the range `earlier` in the shared storage.
    ///
    /// A writer's output must be contiguous. If another writer has stored bytes behind `earlier`, the output is first
    /// copied to the free space at the end. Stored bytes stay valid until all writers have run.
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
            // `read` returns 0 when NIO should take over the reading. It may still have delivered input, which can
            // produce output. So write first, and only then leave the loop.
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
