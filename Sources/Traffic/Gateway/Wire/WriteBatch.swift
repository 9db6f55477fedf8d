import NIOCore

protocol BatchWriter: AnyObject {
    func writeBatch()
}

/// Collects an event loop's socket writes, and performs them together after the loop has read all ready sockets.
/// A peer process then gets many messages at the same time, and wakes up once instead of once for each message.
final class WriteBatch {
    /// The size in bytes of the buffer that collects the pending writes of all sockets on one event loop. A write that
    /// does not fit is not batched, and uses NIO's normal write queue instead.
    static let capacity: Int = 256 << 10

    /// If at least this many sockets have pending output, the event loop counts as busy. After writing, a busy loop
    /// checks the sockets for new input directly, which is cheaper than returning to NIO's selector.
    static let busyWriters: Int = 4
    /// A busy loop reads sockets directly. After this many reads, it returns to NIO's selector, so that timers and the
    /// other sockets are served.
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
    /// A writer's output must be contiguous. So if another writer has appended bytes in the meantime, `earlier` is
    /// first copied to the end of the storage. Stored bytes stay valid until the batch has been written.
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
            // A `count` of 0 means "stop polling", and not always "nothing was read". `read` may still have handled
            // input that produced output, so write before leaving the loop.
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
