import Foundation

/// Estimates the length of the queue of pending orders, and the wait of each item.
///
/// It combines occasional reads of the queue with what this instance has counted since. Items run in the order of their IDs,
/// which have equal length. It is a value without I/O, and its times are milliseconds on any monotonic clock.
struct QueueEstimate: Sendable {
    /// The position of a waiting item. Its JSON has the fields `position` and `estimated_wait_ms`.
    struct Place: Codable, Hashable, Sendable {
        /// The position among all unfinished items, from 1.
        let position: Int
        /// The estimated time until the item has ended.
        let waitMilliseconds: Int

        enum CodingKeys: String, CodingKey {
            case position
            case waitMilliseconds = "estimated_wait_ms"
        }
    }

    /// The numbers of items that this instance has accepted and ended.
    struct Counts: Sendable {
        /// The number of items that this instance has added to the queue.
        var accepted: Int = 0
        /// The number of items that this instance has finished.
        var ended: Int = 0
    }

    private static let admissionWait: Duration = .seconds(1)
    /// The time constant with which old measurements decay.
    private static let memory: Double = 2_000
    /// The assumed initial rate has the weight of a measurement of this duration.
    private static let priorWeight: Double = 100

    /// The number of items that run concurrently, and so do not wait; at least 1.
    var concurrency: Int
    /// Increment these to keep the estimate current between reads.
    var counts: Counts = Counts()
    private var open: [String] = []
    private var countsAtRead: Counts = Counts()
    private var readAt: Double?
    /// The items that ended while others waited, and the time that this took.
    private var measured: (items: Double, time: Double) = (0, 0)

    /// Creates the estimate of an empty queue, of which `concurrency` items run at a time; at least 1.
    init(concurrency: Int) {
        self.concurrency = concurrency
    }

    /// The number of unfinished items, including those that run.
    var length: Int { max(0, open.count + counts.accepted - countsAtRead.accepted - endedSinceRead) }

    /// Items per millisecond. Before any measurement, each is assumed to take a second.
    private var rate: Double {
        (measured.items + Double(concurrency) * Self.priorWeight / 1000) / (measured.time + Self.priorWeight)
    }

    private var endedSinceRead: Int { counts.ended - countsAtRead.ended }

    /// Returns whether `update` is due: after 100 ms, plus 1 ms for every 25 items, because a long queue costs more to read.
    ///
    /// - Parameter isFull: whether an item is about to be rejected, in which case the 100 ms do not apply.
    func needsRead(at now: Double, isFull: Bool = false) -> Bool {
        readAt.map { now - $0 >= (isFull ? 0 : 100) + Double(open.count / 25) } ?? true
    }

    /// Records a read of the stored queue.
    ///
    /// - Parameters:
    ///   - ids: the sorted IDs of all unfinished items.
    ///   - counts: the value of `counts` when the read began.
    mutating func update(_ ids: [String], counts: Counts, at now: Double) {
        if let readAt, let last = open.last, open.count > concurrency {
            let left: Int = ids.count(before: last + "0")
            // If the queue became empty meanwhile, part of the time says nothing about the rate.
            if left > 0 {
                let kept: Double = exp((readAt - now) / Self.memory)
                measured.items = measured.items * kept + Double(max(0, open.count - left))
                measured.time = measured.time * kept + now - readAt
            }
        }
        open = ids
        countsAtRead = counts
        readAt = now
    }

    /// The place of a new item, or nil if it would start immediately.
    var nextPlace: Place? { place(behind: length) }

    /// Returns the place of an item, or nil if it has started.
    func place(of id: String) -> Place? {
        place(behind: open.last.map { id <= $0 } == true ? open.count(before: id) - endedSinceRead : length - 1)
    }

    /// The `maxWait` for `SagaHandle.withCapacity`: one second, or zero behind a queue that takes longer than that.
    var maxAdmissionWait: Duration {
        time(for: length + 1 - concurrency) < Self.admissionWait ? Self.admissionWait : .zero
    }

    /// Returns the estimated time until `count` more items have ended.
    func time(for count: Int) -> Duration { .milliseconds(Int(Double(count) / rate)) }

    private func place(behind ahead: Int) -> Place? {
        ahead < concurrency ? nil : Place(position: ahead + 1, waitMilliseconds: Int(Double(ahead + 1) / rate))
    }
}

extension [String] {
    fileprivate func count(before id: String) -> Int {
        var (low, high) = (0, count)
        while low < high {
            let middle = (low + high) / 2
            if self[middle] < id { low = middle + 1 } else { high = middle }
        }
        return low
    }
}
