import ApusPlacement
import ApusPrimitives
import ApusResilience
import TestSupport
import Testing

/// Random histories of a table against a naive reading of what it promises.
@Suite struct EndpointModelTests {
    private struct Call {
        let lease: EndpointTable.Lease
        let id: String
        let permits: (CircuitBreaker.Permit, OutlierPermit)
    }

    @Test(arguments: Search.seeds(40, of: 1...2_000))
    func `only endpoints that the model allows are chosen`(seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        let configuration = EndpointTable.Configuration(
            balancing: Balancing.allCases.randomElement(using: &random)!,
            zone: Bool.random(using: &random)
                ? nil : ZonePreference("a", maxInFlight: .random(in: 1...4, using: &random)),
            breaker: .init(window: .calls(5), minimumCalls: 3, openFor: .seconds(2), halfOpenProbes: 1),
            outliers: .init(consecutiveFailures: 2))
        var table = EndpointTable(configuration, seed: seed)
        var naive = NaiveEndpoints(configuration)
        var list: [EndpointTable.Endpoint] = []
        var calls: [Call] = []
        var now = MonotonicTime(nanoseconds: 1_000_000_000)
        for step in 0..<200 {
            now = now + .milliseconds(Int64.random(in: 0..<500, using: &random))
            switch Int.random(in: 0..<20, using: &random) {
            case 0, 1:
                // One with calls under way stays: a table that forgets it forgets those.
                let busy = Set(calls.map(\.id))
                list = (0..<6).filter { busy.contains("\($0)") || Bool.random(using: &random) }.map {
                    EndpointTable.Endpoint(
                        id: "\($0)", weight: [0, 50, 100, 300].randomElement(using: &random)!,
                        zone: [nil, "a", "b"].randomElement(using: &random)!,
                        isReady: Int.random(in: 0..<5, using: &random) > 0)
                }.shuffled(using: &random)
                table.update(list)
                naive.update(list)
            case 2..<12:
                let tried = calls.suffix(Int.random(in: 0..<3, using: &random))
                let key = Bool.random(using: &random) ? "\(UInt8.random(in: 0...255, using: &random))" : nil
                let names = Set(tried.map(\.id))
                let allowed = naive.allowed(for: key, besides: names, at: now)
                do throws(ResilienceError) {
                    let lease = try table.choose(
                        for: key.map { Bytes($0) }, besides: tried.map(\.lease.id), at: now)
                    guard let lease else {
                        #expect(allowed.isEmpty && naive.rejection(besides: names, at: now) == nil, "step \(step)")
                        continue
                    }
                    let id = list[lease.position].id
                    #expect(allowed.contains(id), "step \(step): \(id), not of \(allowed)")
                    guard let permits = naive.began(id, at: now) else { continue }
                    calls.append(Call(lease: lease, id: id, permits: permits))
                } catch {
                    #expect(allowed.isEmpty && error.retryAfter == naive.rejection(besides: names, at: now))
                }
            default:
                guard let index = calls.indices.randomElement(using: &random) else { continue }
                let call = calls.remove(at: index)
                let outcome = EndpointTable.Outcome.allCases.randomElement(using: &random)!
                table.finish(call.lease, outcome, at: now)
                naive.ended(call.id, call.permits, outcome, at: now)
                #expect(table.inFlight(call.lease.id) == naive.known[call.id]?.inFlight)
            }
        }
    }
}
