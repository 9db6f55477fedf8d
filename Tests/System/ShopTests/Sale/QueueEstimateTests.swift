import Testing

@testable import shop

struct QueueEstimateTests {
    private static func ids(_ range: Range<Int>) -> [String] { range.map { "\(100_000 + $0)" } }

    @Test func `only an item behind those that run has a place`() {
        var queue = QueueEstimate(concurrency: 4)
        queue.update(Self.ids(0..<3), counts: queue.counts, at: 0)
        #expect(queue.nextPlace == nil)
        queue.counts.accepted += 3
        #expect(queue.nextPlace?.position == 7)
        queue.update(Self.ids(0..<6), counts: queue.counts, at: 100)
        #expect(Self.ids(3..<6).map { queue.place(of: $0)?.position } == [nil, 5, 6])
        queue.counts.ended += 1
        #expect(Self.ids(3..<6).map { queue.place(of: $0)?.position } == [nil, nil, 5] && queue.length == 5)
    }

    @Test func `a new item waits in memory only while the queue is shorter than a second`() {
        var queue = QueueEstimate(concurrency: 100)
        queue.update(Self.ids(0..<150), counts: queue.counts, at: 0)
        #expect(queue.maxAdmissionWait == .seconds(1))
        queue.update(Self.ids(0..<150), counts: queue.counts, at: 1_000)
        #expect(queue.maxAdmissionWait == .zero)
    }

    @Test(arguments: [2, 50, 300])
    func `the estimate follows the rate of all instances, also when it falls`(perTick: Int) throws {
        var (queue, head, now) = (QueueEstimate(concurrency: 64), 0, 0.0)
        for rate in [perTick, perTick / 2] {
            for _ in 0..<80 {
                (head, now) = (head + rate, now + 100)
                queue.update(Self.ids(head..<head + 400), counts: queue.counts, at: now)
            }
            let estimate = Double(try #require(queue.nextPlace).waitMilliseconds)
            #expect((0.75...1.25).contains(estimate / (401 / Double(rate) * 100)), "\(rate): \(estimate)")
        }
    }

    @Test func `a long queue is read less often, and a short one before every rejection`() {
        var queue = QueueEstimate(concurrency: 4)
        #expect(queue.needsRead(at: 0))
        queue.update(Self.ids(0..<2), counts: queue.counts, at: 0)
        #expect(!queue.needsRead(at: 99) && queue.needsRead(at: 0, isFull: true))
        queue.update(Self.ids(0..<5_000), counts: queue.counts, at: 0)
        #expect(!queue.needsRead(at: 199, isFull: true) && queue.needsRead(at: 300))
    }
}
