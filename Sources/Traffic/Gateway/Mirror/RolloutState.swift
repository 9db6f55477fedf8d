import ApusPrimitives
import ApusTraffic

struct RolloutState: Sendable {
    let name: String
    private(set) var canary: Canary?
    private(set) var mirrors: [MirrorRecord]

    init?(_ route: TrafficRoute) {
        guard route.canary != nil || !route.mirrors.isEmpty else { return nil }
        name = route.name
        canary = route.canary.map { Canary($0, route: route.name) }
        mirrors = route.mirrors.map(MirrorRecord.init)
    }

    mutating func inherit(from old: RolloutState) {
        canary = old.canary
        mirrors = mirrors.map { new in old.mirrors.first { $0.rule == new.rule } ?? new }
    }

    var report: [String] { ["route \(name)"] + ((canary?.report ?? []) + mirrors.flatMap(\.report)).map { "  " + $0 } }
}

/// Statistics that compare the responses of a mirror service with the real responses.
final class MirrorRecord: Sendable {
    private struct Tally {
        var real = SampleWindow()
        var mirrored = SampleWindow()
        var different = 0
        var skipped = 0
        var latest: [String] = []
    }

    private static let keptDifferences = 10

    let rule: MirrorRule
    private let tally = Locked(Tally())

    init(_ rule: MirrorRule) { self.rule = rule }

    func skip() { tally.withLock { $0.skipped += 1 } }

    func record(real: ResponseSample, mirrored: ResponseSample) {
        tally.withLock { tally in
            tally.real.record(real)
            tally.mirrored.record(mirrored)
            guard let difference = mirrored.difference else { return }
            tally.different += 1
            tally.latest = tally.latest.suffix(Self.keptDifferences - 1) + [difference]
        }
    }

    var report: [String] {
        let tally = tally.withLock { $0 }
        let times = [tally.mirrored, tally.real].map {
            $0.latencies(at: [50, 99]).map(\.brief).joined(separator: " / ")
        }
        return [
            "mirror \(rule.cluster.name): \(tally.real.total) compared, \(tally.different) different, \(tally.skipped) skipped",
            "  p50 / p99: \(times[0]); real responses \(times[1])",
        ] + tally.latest.map { "  " + $0 }
    }
}
