import ApusPlacement
import ApusPrimitives
import ApusResilience
import Testing

/// What a table knows of its endpoints, and what each outcome does.
@Suite struct EndpointTableTests {
    private let start = MonotonicTime(nanoseconds: 1_000_000_000)

    private func table(
        _ count: Int, _ configuration: EndpointTable.Configuration = .init(outliers: .init(consecutiveFailures: 5))
    ) -> EndpointTable {
        var table = EndpointTable(configuration, seed: 1)
        table.update((0..<count).map { EndpointTable.Endpoint(id: "\($0)") })
        return table
    }

    /// The outcomes of so many calls to the first endpoint.
    @discardableResult
    private func call(
        _ table: inout EndpointTable, _ outcome: EndpointTable.Outcome, times: Int = 1, at now: MonotonicTime
    ) throws -> EndpointTable.Change {
        var change = EndpointTable.Change()
        var lease = try #require(try table.choose(at: now))
        while lease.position != 0 {
            table.finish(lease, .ignored, at: now)
            lease = try #require(try table.choose(at: now))
        }
        change = table.finish(lease, outcome, at: now)
        for _ in 1..<max(times, 1) {
            let next = try #require(try table.lease(lease.id, at: now))
            change = table.finish(next, outcome, at: now)
        }
        return change
    }

    @Test func `without endpoints there is none to call`() throws {
        var table = table(0)
        #expect(try table.choose(at: start)?.id == nil)
        #expect(table.alternative(to: [], at: start) == nil)
    }

    @Test func `no weight and no readiness mean no calls`() throws {
        var table = table(0)
        table.update([
            .init(id: "drained", weight: 0), .init(id: "down", isReady: false), .init(id: "up"),
        ])
        for _ in 0..<50 { #expect(try table.choose(at: start)?.position == 2) }
        table.update([.init(id: "drained", weight: 0), .init(id: "down", isReady: false)])
        #expect(try table.choose(at: start)?.id == nil)
    }

    @Test func `a call tries each endpoint once`() throws {
        var table = table(3)
        var tried: [EndpointTable.ID] = []
        while let lease = try table.choose(besides: tried, at: start) { tried.append(lease.id) }
        #expect(Set(tried).count == 3 && tried.count == 3)
        #expect(table.alternative(to: tried, at: start) == nil)
        #expect(table.alternative(to: Array(tried.dropLast()), at: start) == .healthy)
    }

    @Test(arguments: [
        (EndpointTable.Outcome.success, false, false), (.failure, true, true), (.refused, true, false),
        (.unreachable, true, true), (.ignored, false, false),
    ])
    func `an outcome ejects, opens the breaker, or neither`(
        outcome: EndpointTable.Outcome, ejects: Bool, opens: Bool
    ) throws {
        var table = table(2, .init(breaker: .init(minimumCalls: 5), outliers: .init(consecutiveFailures: 5)))
        let change = try call(&table, outcome, times: 5, at: start)
        #expect(change.ejected.map(\.endpoint.id) == (ejects ? ["0"] : []))
        #expect((change.breaker != nil) == opens)
    }

    @Test func `an ejected endpoint is used when no other is left`() throws {
        var table = table(2)
        try call(&table, .unreachable, times: 5, at: start)
        let other = try #require(try table.choose(at: start))
        #expect(other.position == 1)
        #expect(table.alternative(to: [other.id], at: start) == .ejected)
        let first = try #require(try table.choose(besides: [other.id], at: start))
        #expect(first.position == 0 && table.isEjected(first.id, at: start))
    }

    @Test func `it comes back with one probe, and then slowly`() throws {
        var table = table(2, .init(balancing: .roundRobin, outliers: .init(consecutiveFailures: 5)))
        try call(&table, .failure, times: 5, at: start)
        func share(at now: MonotonicTime) throws -> Int {
            try (0..<1_000).count { _ in
                let lease = try #require(try table.choose(at: now))
                table.finish(lease, .ignored, at: now)
                return lease.position == 0
            }
        }
        #expect(try share(at: start + .milliseconds(999)) == 0)
        let back = start + .seconds(1)
        var probe = try #require(try table.choose(at: back))
        while probe.position != 0 { probe = try #require(try table.choose(at: back)) }
        #expect(try share(at: back) == 0, "one at a time")
        table.finish(probe, .success, at: back)
        #expect(try share(at: back) < 150, "a tenth of its turns")
        #expect(try share(at: back + .seconds(10)) == 500)
    }

    @Test func `a rejection names the open breaker, and when to retry`() throws {
        var table = table(1, .init(breaker: .init(minimumCalls: 2, openFor: .seconds(5), halfOpenProbes: 1)))
        #expect(try call(&table, .failure, times: 2, at: start).breaker?.to == .open(until: start + .seconds(5)))
        let rejection = try #require(throws: ResilienceError.self) { try table.choose(at: start + .seconds(1)) }
        #expect(
            rejection.code == .circuitOpen && rejection.policy == "breaker of 0" && rejection.retryAfter == .seconds(4))
        let probe = try #require(try table.choose(at: start + .seconds(5)))
        #expect(throws: ResilienceError.self) { try table.choose(at: start + .seconds(5)) }
        #expect(table.finish(probe, .success, at: start + .seconds(5)).breaker?.to == .closed)
    }

    @Test func `a response that has begun counts, and the call stays in flight`() throws {
        var table = table(2)
        let lease = try #require(try table.choose(at: start))
        table.record(lease, .success, at: start)
        #expect(table.inFlight(lease.id) == 1)
        table.finish(lease, .ignored, at: start)
        #expect(table.inFlight(lease.id) == 0)
    }

    @Test func `odd input does no harm`() throws {
        for share in [-1, .nan, .infinity, 7] {
            var table = table(0, .init(zone: ZonePreference("here", maxInFlight: -3, enoughShare: share)))
            let list = [
                EndpointTable.Endpoint(id: "same", weight: .max, zone: "here"), .init(id: "same", weight: .min),
                .init(id: "same", weight: .max), .init(id: "", weight: 1, zone: "here", isReady: false),
            ]
            table.update(list)
            for _ in 0..<20 {
                let lease = try #require(try table.choose(at: start))
                for _ in 0..<3 { table.finish(lease, .failure, at: start - .seconds(1)) }
                #expect(lease.position % 2 == 0 && table.inFlight == 0)
            }
        }
    }

    @Test func `endpoints that stay keep what is known, others and those that moved begin anew`() throws {
        var table = table(3)
        try call(&table, .unreachable, times: 5, at: start)
        let lease = try #require(try table.choose(at: start))
        table.update([.init(id: "2"), .init(id: "1"), .init(id: "0")])
        #expect(table.inFlight(lease.id) == 1)
        for _ in 0..<50 { #expect(try table.choose(at: start)?.position != 2) }
        table.update([.init(id: "0", address: "elsewhere"), .init(id: "3")])
        table.finish(lease, .failure, at: start)
        #expect(table.inFlight(lease.id) == 0)
        #expect(Set(try (0..<50).compactMap { _ in try table.choose(at: start)?.position }) == [0, 1])
    }
}
