import Foundation

/// The open orders as an instance last read them, with what it has seen since: how many there are, and when one will have its turn.
///
/// A value without I/O. Times are milliseconds on any steady clock.
struct OrderQueue: Sendable {
    struct Place: Codable, Hashable, Sendable {
        /// Among all open orders, from 1.
        let position: Int
        /// Until it has ended.
        let waitMilliseconds: Int

        enum CodingKeys: String, CodingKey {
            case position
            case waitMilliseconds = "estimated_wait_ms"
        }
    }

    /// What this instance has counted.
    struct Counts: Sendable {
        var accepted = 0
        var ended = 0
    }

    private static let admissionWait = Duration.seconds(1)
    /// How quickly the measured rate forgets.
    private static let memory = 2_000.0
    /// The rate that is assumed before any was measured weighs as much as this long a measurement.
    private static let priorWeight = 100.0

    /// So many orders run at a time: they do not queue.
    var concurrency: Int
    var counts = Counts()
    private var open: [String] = []
    private var countsAtRead = Counts()
    private var readAt: Double?
    /// Orders that ended, and the time in which they did, while others waited.
    private var measured = (orders: 0.0, time: 0.0)

    init(concurrency: Int) {
        self.concurrency = concurrency
    }

    var length: Int { max(0, open.count + counts.accepted - countsAtRead.accepted - endedSinceRead) }

    /// Orders a millisecond; before any measurement, a second is assumed for each.
    private var rate: Double {
        (measured.orders + Double(concurrency) * Self.priorWeight / 1000) / (measured.time + Self.priorWeight)
    }

    private var endedSinceRead: Int { counts.ended - countsAtRead.ended }

    /// The longer the queue, the more a read costs, and the longer it has to last.
    ///
    /// - Parameter isFull: an order is about to be refused, which a short queue is read again for.
    func needsRead(at now: Double, isFull: Bool = false) -> Bool {
        readAt.map { now - $0 >= (isFull ? 0 : 100) + Double(open.count / 25) } ?? true
    }

    /// - Parameters:
    ///   - ids: of the open orders, sorted.
    ///   - counts: as they were when the read began.
    mutating func update(_ ids: [String], counts: Counts, at now: Double) {
        if let readAt, let last = open.last, open.count > concurrency {
            let left = ids.count(before: last + "0")
            // If the queue ran dry meanwhile, part of the time says nothing about the rate.
            if left > 0 {
                let kept = exp((readAt - now) / Self.memory)
                measured = (
                    measured.orders * kept + Double(max(0, open.count - left)), measured.time * kept + now - readAt
                )
            }
        }
        (open, countsAtRead, readAt) = (ids, counts, now)
    }

    /// Nil when a new order would begin at once.
    var nextPlace: Place? { place(behind: length) }

    /// Nil when the order has had its turn.
    func place(of id: String) -> Place? {
        place(behind: open.last.map { id <= $0 } == true ? open.count(before: id) - endedSinceRead : length - 1)
    }

    /// How long a new order may wait in memory for a running one to end. That is pointless behind a queue that takes longer.
    var maxAdmissionWait: Duration {
        time(for: length + 1 - concurrency) < Self.admissionWait ? Self.admissionWait : .zero
    }

    /// How long it takes until `count` more orders have ended.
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
