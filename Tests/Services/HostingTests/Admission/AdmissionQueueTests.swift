import ApusPrimitives
import ApusResilience
import Testing

@testable import ApusHosting

struct AdmissionQueueTests {
    private final class Request {
        let name: String

        init(_ name: String) { self.name = name }
    }

    /// A queue with one permit, which is taken. The first letter of a request's name is its client.
    private final class Bench {
        var queue: AdmissionQueue<Request>
        var evicted: [String] = []
        private var now = MonotonicTime.zero
        private var permit: ConcurrencyLimit.Permit?

        init(maxWaiting: Int = 100) {
            let limit = ConcurrencyLimit(configuration: .init(minimumLimit: 1, maximumLimit: 1))
            queue = AdmissionQueue(limit: limit, maxWaiting: maxWaiting)
            permit = queue.admit(.normal, at: .zero)
        }

        /// Returns the names of the requests that are rejected.
        @discardableResult
        func add(_ names: [String], timeout: Duration = .seconds(10)) -> [String] {
            var rejected: [String] = []
            for name in names {
                let client = Int(name.utf8.first ?? 0)
                let place = queue.enqueue(Request(name), of: client, until: now + timeout, at: now)
                if place == nil { rejected.append(name) }
                if let loser = place?.evicted { evicted.append(loser.name) }
            }
            return rejected
        }

        /// Ends the running request, and returns the name of the next.
        @discardableResult
        func serve(after duration: Duration = .zero, isAbandoned: Bool = false) -> String? {
            now = now + duration
            if let permit { _ = queue.release(permit, .completed, isAbandoned: isAbandoned, at: now) }
            let next = queue.next(at: now)
            permit = next?.permit
            return next?.request.name
        }

        func drain() -> [String] {
            var names: [String] = []
            while let name = serve() { names.append(name) }
            return names
        }
    }

    @Test func `clients are served round-robin, and the requests of each keep their order`() {
        let bench = Bench()
        bench.add(["a1", "a2", "a3", "b1", "b2", "c1"])
        #expect(bench.drain() == ["a1", "b1", "c1", "a2", "b2", "a3"])
        #expect(bench.queue.waiting == 0 && bench.queue.limit.inFlight == 0)
    }

    @Test func `a new request does not take a free permit from one that waits`() {
        let bench = Bench()
        bench.serve()
        bench.add(["a1"])
        let permit = bench.queue.admit(.critical, at: .zero)
        #expect(permit == nil && bench.queue.limit.inFlight == 0)
    }

    @Test func `in a full queue, the client with the most requests loses its newest`() {
        let bench = Bench(maxWaiting: 4)
        #expect(bench.add(["a1", "a2", "a3", "a4", "a5", "b1", "b2", "b3"]) == ["a5", "b3"])
        #expect(bench.evicted == ["a4", "a3"])
        #expect(bench.drain() == ["a1", "b1", "a2", "b2"])
    }

    @Test func `the only request of a client is not evicted`() {
        let bench = Bench(maxWaiting: 2)
        #expect(bench.add(["a1", "b1", "c1"]) == ["c1"])
        #expect(bench.evicted.isEmpty)
    }

    @Test func `a request that cannot be served in time is rejected without waiting`() {
        let bench = Bench()
        bench.add((1...20).map { "a\($0)" })
        for _ in 1...10 { bench.serve(after: .milliseconds(100)) }
        // The ten requests of its client that are ahead of it need a second.
        #expect(bench.add(["a21"], timeout: .seconds(1)) == ["a21"])
        #expect(bench.add(["a22"], timeout: .seconds(2)) == [])
        #expect(bench.add(["b1"], timeout: .seconds(1)) == [])
    }

    @Test func `if clients give up, the newest request runs first until the queue is empty`() {
        let bench = Bench()
        bench.add(["a1", "a2", "a3"])
        #expect(bench.serve(after: .milliseconds(500), isAbandoned: true) == "a3")
        bench.add(["b1"])
        #expect(bench.drain() == ["b1", "a2", "a1"])
        bench.add(["a4", "a5"])
        #expect(bench.drain() == ["a4", "a5"])
    }

    @Test func `Retry-After grows with the rejections, up to a flood that ends with them`() {
        let bench = Bench()
        let rejections = (0..<2_000).map { _ in bench.queue.reject(at: .zero) }
        let delays = rejections.map { $0.retryAfter }
        #expect(delays.first == Duration.seconds(1) && delays.last == Duration.seconds(5))
        #expect(delays == delays.sorted() && Set(delays).count > 100)
        #expect(!rejections[1_000].isFlood && rejections[1_999].isFlood)
        let later = bench.queue.reject(at: MonotonicTime.zero + Duration.seconds(5))
        #expect(!later.isFlood && later.retryAfter == Duration.seconds(1))
    }
}
