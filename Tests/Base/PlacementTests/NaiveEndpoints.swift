import ApusPlacement
import ApusPrimitives
import ApusResilience

/// A model of what an `EndpointTable` may choose. It scans every endpoint for each query.
struct NaiveEndpoints {
    struct Known {
        var endpoint: EndpointTable.Endpoint
        var breaker: CircuitBreaker
        var inFlight = 0
    }

    let configuration: EndpointTable.Configuration
    private(set) var known: [String: Known] = [:]
    private(set) var detector: OutlierDetector<String>

    init(_ configuration: EndpointTable.Configuration) {
        self.configuration = configuration
        detector = OutlierDetector(configuration: configuration.outliers!)
    }

    mutating func update(_ endpoints: [EndpointTable.Endpoint]) {
        let old = known
        known = [:]
        for endpoint in endpoints {
            known[endpoint.id] =
                old[endpoint.id]
                ?? Known(endpoint: endpoint, breaker: CircuitBreaker(configuration: configuration.breaker!))
            known[endpoint.id]!.endpoint = endpoint
        }
        detector.update(endpoints.map(\.id))
    }

    /// Those that are ready, have a weight, and were not tried.
    private func open(besides tried: Set<String>) -> [String] {
        known.keys.sorted().filter {
            known[$0]!.endpoint.isReady && known[$0]!.endpoint.weight > 0 && !tried.contains($0)
        }
    }

    /// Returns the shortest wait, if only breakers block the call.
    func rejection(besides tried: Set<String>, at now: MonotonicTime) -> Duration? {
        let waits = open(besides: tried).map { id -> Duration? in
            var breaker = known[id]!.breaker
            do throws(ResilienceError) { _ = try breaker.acquire(at: now) } catch { return error.retryAfter }
            return nil
        }
        return waits.contains(nil) ? nil : waits.compactMap(\.self).min()
    }

    func allowed(for key: String?, besides tried: Set<String>, at now: MonotonicTime) -> Set<String> {
        let admitted = open(besides: tried).filter { known[$0]!.breaker.admits(at: now) }
        func share(_ id: String) -> Double { detector.weight(of: id, at: now) }
        var left = admitted.filter { share($0) > 0 }
        if left.isEmpty { left = admitted }
        if let key, configuration.balancing == .consistentHash {
            let ring = NaiveRing(weights: known.mapValues { max($0.endpoint.weight, 0) }, pointsPerWeight: 1) { $0 }
            let order = ring.order(for: key).filter(left.contains)
            // Endpoints in slow start may be skipped, but none after the first with its full weight may be chosen.
            let whole = order.firstIndex { share($0) == 1 } ?? order.count - 1
            return Set(order.prefix(whole + 1))
        }
        guard let zone = configuration.zone else { return Set(left) }
        let near = known.values.filter { $0.endpoint.zone == zone.zone && $0.endpoint.weight > 0 }
        let isWhole = near.allSatisfy {
            $0.endpoint.isReady && $0.breaker.admits(at: now) && share($0.endpoint.id) == 1
        }
        let free = left.filter { known[$0]!.endpoint.zone == zone.zone && known[$0]!.inFlight < zone.maxInFlight }
        return Set(isWhole && !free.isEmpty ? free : left)
    }

    mutating func began(_ id: String, at now: MonotonicTime) -> (CircuitBreaker.Permit, OutlierPermit)? {
        known[id]!.inFlight += 1
        guard let permit = try? known[id]!.breaker.acquire(at: now) else { return nil }
        return (permit, detector.began(id, at: now))
    }

    mutating func ended(
        _ id: String, _ permits: (CircuitBreaker.Permit, OutlierPermit), _ outcome: EndpointTable.Outcome,
        at now: MonotonicTime
    ) {
        let (forBreaker, forDetector): (CircuitBreaker.Outcome, OutlierDetector<String>.Outcome) =
            switch outcome {
            case .success: (.success, .success)
            case .failure: (.failure, .failure)
            case .refused: (.ignored, .failure)
            case .unreachable: (.failure, .unreachable)
            case .ignored: (.ignored, .ignored)
            }
        _ = detector.record(id, permits.1, forDetector, at: now)
        known[id]?.inFlight -= 1
        known[id]?.breaker.record(permits.0, forBreaker, at: now)
    }
}
