public import ApusObservability
import ApusPrimitives

extension TelemetryStore {
    private struct Pair: Hashable, Comparable {
        let first: String
        let second: String

        static func < (left: Self, right: Self) -> Bool { (left.first, left.second) < (right.first, right.second) }
    }

    /// Rate, errors and time of each route that a running process has ever served, by service and route. They come from
    /// metrics, which count every call, whether its trace was sampled or not.
    public func routes(last window: Duration = .seconds(60)) -> [RouteSummary] {
        let (increases, seconds) = increases(last: window)
        var routes: [Pair: CallTally] = [:]
        for (stream, increase) in increases {
            guard let route = stream.route else { continue }
            routes[Pair(first: stream.service, second: route), default: CallTally()].add(increase, of: stream)
        }
        return routes.sorted { $0.key < $1.key }.map {
            RouteSummary(service: $0.first, route: $0.second, calls: $1.summary(seconds: seconds))
        }
    }

    /// The services and the calls between them. An edge stays, with no calls, for as long as its caller runs.
    public func serviceGraph(last window: Duration = .seconds(60)) -> ServiceGraph {
        let (increases, seconds) = increases(last: window)
        var (nodes, edges) = ([String: CallTally](), [Pair: CallTally]())
        for (stream, increase) in increases {
            for name in [stream.service, stream.peer].compactMap(\.self) { nodes[name] = nodes[name] ?? CallTally() }
            if stream.route != nil { nodes[stream.service]?.add(increase, of: stream) }
            guard let peer = stream.peer else { continue }
            edges[Pair(first: stream.service, second: peer), default: CallTally()].add(increase, of: stream)
        }
        return ServiceGraph(
            nodes: nodes.sorted { $0.key < $1.key }.map { .init(name: $0, calls: $1.summary(seconds: seconds)) },
            edges: edges.sorted { $0.key < $1.key }.map {
                .init(from: $0.first, to: $0.second, calls: $1.summary(seconds: seconds))
            })
    }

    /// Recorded traces of one of `routes`, slowest first.
    public func exemplars(service: String, route: String, last window: Duration) -> [MetricRecord.Exemplar] {
        let streams = metrics.withLock { $0.table.streams(named: CallStream.metrics) }.filter {
            CallStream($0.key).map { $0.service == service && $0.route == route } ?? false
        }
        return exemplars(of: streams, last: window)
    }

    /// - Returns: also the time that the samples cover, which is less than the window just after a start.
    private func increases(last window: Duration) -> (all: [(CallStream, [Double])], seconds: Double) {
        let now = nowUnixNanoseconds / 1_000_000
        var (all, longest) = ([(CallStream, [Double])](), Int64(1000))
        var (first, last) = (Int64.max, Int64.min)
        for stream in metrics.withLock({ $0.table.streams(named: CallStream.metrics) }) {
            guard let call = CallStream(stream.key),
                let (columns, times) = stream.increase(from: now - milliseconds(window), to: .max)
            else { continue }
            all.append((call, columns))
            longest = max(longest, times.upperBound - times.lowerBound)
            (first, last) = (min(first, times.lowerBound), max(last, times.upperBound))
        }
        // Processes export at different moments, which must not stretch the window; one that followed another must.
        let covered = all.isEmpty ? longest : max(longest, min(last - first, milliseconds(window)))
        return (all, Double(covered) / 1000)
    }
}
