import ApusCoordination
import ApusPlacement
import ApusPrimitives
import ApusResilience
import NIOCore
import Testing

@testable import ApusGateway

/// Tests how one event loop uses the instances of a service: selection, ejection, slow start and the retry budget.
@Suite struct EndpointSetTests {
    private let now = NIODeadline.uptimeNanoseconds(1_000_000_000)

    private func set(
        _ count: Int, weights: [Int] = [], ejection: OutlierConfiguration = OutlierConfiguration(),
        retryBudget: RetryBudget.Configuration = RetryBudget.Configuration()
    ) -> EndpointSet {
        let instances = (0..<count).map {
            ServiceInstance(
                service: "api", id: "\($0)", host: "127.0.0.1", port: 1000 + $0,
                weight: weights.isEmpty ? 100 : weights[$0])
        }
        return EndpointSet(
            service: "api", table: EndpointTable.Configuration(outliers: ejection), retryBudget: retryBudget, seed: 1
        ) { _ in instances }
    }

    /// Sends sequential requests to one instance.
    @discardableResult
    private func send(
        _ set: EndpointSet, to id: String, _ outcome: EndpointTable.Outcome, times: Int = 1, at now: NIODeadline
    ) -> [String] {
        var tried: [EndpointTable.ID] = []
        while let selection = set.select(besides: tried, at: now) {
            guard selection.endpoint.instance.id == id else {
                tried.append(selection.lease.id)
                set.finish(selection, at: now)
                continue
            }
            var ejected = set.record(selection, outcome, at: now)
            set.finish(selection, at: now)
            for _ in 1..<max(times, 1) {
                guard let again = set.selectAgain(selection, at: now) else { break }
                ejected += set.record(again, outcome, at: now)
                set.finish(again, at: now)
            }
            return ejected
        }
        return []
    }

    /// Returns how many of `count` sequential requests each instance gets.
    private func shares(_ set: EndpointSet, of count: Int, at now: NIODeadline) -> [Int] {
        var taken: [String] = []
        for _ in 0..<count {
            guard let selection = set.select(at: now) else { continue }
            taken.append(selection.endpoint.instance.id)
            set.finish(selection, at: now)
        }
        return set.endpoints.map { endpoint in taken.count { $0 == endpoint.instance.id } }
    }

    @Test func theLastInstanceIsNeverEjected() {
        for count in 1...4 {
            let set = set(count)
            var ejected: [String] = []
            for _ in 0..<20 { for index in 0..<count { ejected += send(set, to: "\(index)", .unreachable, at: now) } }
            #expect(ejected.count == count - 1)
            #expect(shares(set, of: 10, at: now).reduce(0, +) == 10)
        }
    }

    @Test func `error responses eject at most the maximum share`() {
        for (count, expected) in [(1, 0), (2, 1), (3, 1), (4, 2), (5, 2)] {
            let set = set(count)
            var ejected: [String] = []
            for _ in 0..<20 { for index in 0..<count { ejected += send(set, to: "\(index)", .failure, at: now) } }
            #expect(ejected.count == expected)
        }
        let set = set(10, ejection: OutlierConfiguration(maxEjectedShare: 0.1))
        let ejected = (0..<10).flatMap { send(set, to: "\($0)", .failure, times: 20, at: now) }
        #expect(ejected == ["0"])
    }

    @Test func `ejected and already tried instances are skipped`() throws {
        let set = set(3)
        #expect(send(set, to: "1", .unreachable, times: 5, at: now) == ["1"])
        #expect(shares(set, of: 100, at: now)[1] == 0)
        let first = try #require(set.select(at: now))
        #expect(set.hasAlternative(to: [first.lease.id], at: now))
        let second = try #require(set.select(besides: [first.lease.id], at: now))
        let tried = [first.lease.id, second.lease.id]
        #expect(!set.hasAlternative(to: tried, at: now))
        let third = try #require(set.select(besides: tried, at: now))
        #expect(third.endpoint.instance.id == "1", "better than none")
        #expect(set.select(besides: tried + [third.lease.id], at: now) == nil)
        #expect(set.inFlight == 3)
    }

    @Test func `an ejected instance returns with one probe and a slow start`() throws {
        let set = set(2)
        send(set, to: "1", .failure, times: 5, at: now)
        let back = now + .seconds(1)
        #expect(shares(set, of: 100, at: back - .nanoseconds(1))[1] == 0)
        #expect(shares(set, of: 100, at: back)[1] > 30, "whoever comes first is the probe")
        var probe = try #require(set.select(at: back))
        while probe.endpoint.instance.id != "1" {
            set.finish(probe, at: back)
            probe = try #require(set.select(at: back))
        }
        #expect(shares(set, of: 100, at: back)[1] == 0, "one at a time")
        _ = set.record(probe, .success, at: back)
        set.finish(probe, at: back)
        // At its full weight, the instance gets half of the traffic.
        let shares = [0, 2, 5, 8, 10].map { self.shares(set, of: 4_000, at: back + .seconds($0))[1] }
        for (share, expected) in zip(shares, [200, 400, 1_000, 1_600, 2_000]) {
            #expect(abs(share - expected) < 150, "\(shares)")
        }
    }

    @Test func aProbeThatFailsEjectsItForLonger() {
        let set = set(2)
        send(set, to: "1", .failure, times: 5, at: now)
        #expect(send(set, to: "1", .failure, at: now + .seconds(1)) == ["1"], "one failure is enough")
        #expect(shares(set, of: 100, at: now + .milliseconds(2_999))[1] == 0)
        #expect(shares(set, of: 100, at: now + .seconds(3))[1] > 30)
    }

    @Test func instancesThatStayKeepTheirState() {
        let one = (0..<3).map { ServiceInstance(service: "api", id: "\($0)", host: "127.0.0.1", port: 1000 + $0) }
        let list = Locked(one)
        let set = EndpointSet(service: "api", seed: 1) { _ in list.withLock { $0 } }
        send(set, to: "1", .unreachable, times: 5, at: now)
        list.withLock { $0 = [one[1], one[2]] }
        #expect(shares(set, of: 50, at: now + .milliseconds(30)) == [0, 50])
    }

    @Test func `a removed instance is not selected again`() throws {
        let one = ServiceInstance(service: "api", id: "1", host: "127.0.0.1", port: 1000)
        let list = Locked([one])
        let set = EndpointSet(service: "api", seed: 1) { _ in list.withLock { $0 } }
        let selection = try #require(set.select(at: now))
        let again = try #require(set.selectAgain(selection, at: now))
        #expect(again.endpoint === selection.endpoint && set.inFlight == 2)
        list.withLock { $0 = [] }
        #expect(set.select(at: now + .milliseconds(30)) == nil)
        #expect(set.selectAgain(selection, at: now + .milliseconds(30)) == nil)
        set.finish(selection, at: now)
        #expect(set.inFlight == 0)
    }

    @Test func `the budget bounds retries`() {
        let set = set(2, retryBudget: RetryBudget.Configuration(share: 0.1, floorPerSecond: 0))
        for _ in 0..<100 { set.requestBegan(at: now) }
        #expect((0..<100).count { _ in set.mayTryAgain(at: now) } == 10)
        #expect(set.budget.numbers(at: MonotonicTime(now)).retries == 10)
    }

    @Test func theLessLoadedOfTwoIsTaken() throws {
        let set = set(2)
        let busy = try #require(set.select(at: now)).endpoint.instance.id
        #expect(shares(set, of: 50, at: now) == (busy == "0" ? [0, 50] : [50, 0]))
    }

    @Test func anInstanceWithoutWeightGetsNothing() {
        #expect(shares(set(2, weights: [0, 100]), of: 50, at: now) == [0, 50])
        #expect(shares(set(1, weights: [0]), of: 50, at: now) == [0])
    }
}
