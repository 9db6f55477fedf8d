import ApusAnomaly
import ApusPrimitives

/// Finds symptoms in successive `SystemView`s, with an `AnomalyDetector` for each metric of each instance and edge.
package struct SymptomJudge: Sendable {
    struct Key: Hashable, Comparable {
        let place: Place
        let peer: String?
        let signal: Signal

        static func < (left: Self, right: Self) -> Bool {
            (left.place, left.peer ?? "", left.signal.rawValue) < (right.place, right.peer ?? "", right.signal.rawValue)
        }
    }

    struct Metric {
        var detector: AnomalyDetector
        var sampledAt: Int64
        /// The interval between its last two samples, in milliseconds.
        var pace: Int64 = 0
        /// When it left its usual band, and the calls that have failed since.
        var excursion: (since: Int64, errors: Double)?
        var symptom: Symptom?
        /// The samples that a restored detector has yet to skip.
        var samplesToSkip: Int = 0

        func isCurrent(at now: Int64) -> Bool { now - sampledAt <= max(SymptomJudge.staleAfter, 3 * pace) }
    }

    /// A detector as it was before its current excursion, and the top of its band then.
    private struct Baseline {
        let detector: AnomalyDetector
        let limit: Double
    }

    private struct Life {
        var crashes: Int
        var crashedAt: Int64?
        var startingSince: Int64?
        var since: [Signal: Int64] = [:]
    }

    /// The maximum number of metrics. Further ones are ignored.
    package static let maximumMetrics = 5_000
    /// A sample aggregates at least this many calls, or those of `gathering`, because a single call is too noisy.
    private static let callsOfASample = 4.0
    private static let gathering: Int64 = 2_000
    /// The share of slow calls that makes a sample slow. A balancer sends few calls to a slow instance, so it hardly moves the mean.
    private static let slowShare: Double = 0.05
    /// Fewer failed calls than this are not a symptom, whatever their share.
    private static let leastErrors = 5.0
    /// A symptom ends when its metric has had no sample for this long, and for three times its pace.
    private static let staleAfter: Int64 = 5_000
    /// How late a sample may be, relative to the metric's pace, before its symptom is stale.
    private static let jitter: Int64 = 500
    private static let forgetAfter: Int64 = 3_600_000
    private static let crashLasts: Int64 = 8_000
    private static let startTakes: Int64 = 60_000
    private static let clockSlackSeconds = 30.0

    var metrics: [Key: Metric] = [:]
    /// A detector widens its band after each excursion, and would miss a fault after a few like it. So it forgets failures
    /// and slow calls that were a symptom. It still learns shorter blips, and bursts of CPU and memory.
    private var baselines: [Key: Baseline] = [:]
    private var gathered: [Key: (calls: SystemView.Calls, since: Int64)] = [:]
    private var lives: [Place: Life] = [:]
    private var clocks: [Place: Double] = [:]
    private var peers: PeerComparison = PeerComparison()

    package init() {}

    /// Learns from the view, and returns the current symptoms, oldest first.
    package mutating func judge(_ view: SystemView) -> [Symptom] {
        let now = view.time
        peers.removeExpired(at: now)
        gather(view.calls, at: now)
        for gauge in view.gauges where gauge.signal != .clock {
            observe(gauge.value, of: Key(place: gauge.place, peer: nil, signal: gauge.signal), at: now)
        }
        for gauge in view.gauges where gauge.signal == .clock { clocks[gauge.place] = gauge.value }
        var symptoms: [(Key, Symptom)] = []
        for index in metrics.indices {
            guard var symptom = metrics.values[index].symptom else { continue }
            let (age, pace) = (now - metrics.values[index].sampledAt, metrics.values[index].pace)
            symptom.sharedWith = peers.instances(sharing: symptom)
            if symptom.course == .fresh, age > pace + Self.jitter { symptom.course = .stale }
            if metrics.values[index].isCurrent(at: now) { symptoms.append((metrics.keys[index], symptom)) }
        }
        for key in metrics.keys.filter({ now - (metrics[$0]?.sampledAt ?? now) > Self.forgetAfter }) {
            metrics[key] = nil
            baselines[key] = nil
        }
        symptoms += states(view).map { (Key(place: $0.place, peer: nil, signal: $0.signal), $0) }
        return symptoms.sorted { ($0.1.since, $0.0) < ($1.1.since, $1.0) }.map(\.1)
    }

    private mutating func gather(_ all: [SystemView.Calls], at now: Int64) {
        for calls in all where calls.count > 0 {
            let key = Key(place: calls.place, peer: calls.peer, signal: .errors)
            guard var sum = gathered[key] else {
                gathered[key] = (calls, now)
                continue
            }
            sum.calls.count += calls.count
            sum.calls.errors += calls.errors
            sum.calls.seconds += calls.seconds
            sum.calls.slow += calls.slow
            gathered[key] = sum
        }
        for (key, (calls, since)) in gathered.sorted(by: { $0.key < $1.key })
        where calls.count >= Self.callsOfASample || now - since >= Self.gathering {
            gathered[key] = nil
            observe(100 * calls.errors / calls.count, of: key, at: now, errors: calls.errors)
            let tail: Double = calls.slow >= Self.slowShare * calls.count ? SystemView.Calls.slowSeconds : 0
            let latency: Double = max(calls.seconds / calls.count, tail)
            observe(latency, of: Key(place: key.place, peer: key.peer, signal: .latency), at: now)
        }
    }

    private mutating func observe(_ value: Double, of key: Key, at now: Int64, errors: Double = 0) {
        guard value.isFinite, metrics[key] != nil || metrics.count < Self.maximumMetrics else { return }
        peers.record(value, of: key.signal, at: key.place, peer: key.peer, time: now)
        let (settings, scale, unit) = Self.measure(of: key.signal)
        var metric = metrics[key] ?? Metric(detector: AnomalyDetector(settings), sampledAt: now)
        let recovered: AnomalyDetector? = baselines[key].flatMap {
            metric.symptom != nil && value * scale <= $0.limit ? $0.detector : nil
        }
        // A symptom that has lapsed, as during a drain, does not come back with a good sample.
        if let recovered, !metric.isCurrent(at: now) { metric.detector = recovered }
        // Limits the growth of `pace`, so that a gap in the traffic is not mistaken for the sampling interval.
        (metric.pace, metric.sampledAt) = (min(now - metric.sampledAt, 2 * metric.pace + Self.gathering), now)
        defer { metrics[key] = metric }
        guard metric.samplesToSkip == 0 else {
            metric.samplesToSkip -= 1
            return
        }
        let verdict = metric.detector.observe(value * scale, at: MonotonicTime(nanoseconds: now &* 1_000_000))
        guard verdict.samplesOutside > 0, verdict.direction == .above else {
            if let recovered { metric.detector = recovered }
            (metric.excursion, metric.symptom, baselines[key]) = (nil, nil, nil)
            return
        }
        if metric.excursion == nil, key.signal.travels, let before = metrics[key]?.detector {
            baselines[key] = Baseline(detector: before, limit: verdict.usual.upperBound)
        }
        let excursion = (since: metric.excursion?.since ?? now, errors: (metric.excursion?.errors ?? 0) + errors)
        metric.excursion = excursion
        metric.symptom?.course = .fading
        // A sample inside the band neither starts a symptom nor updates its description.
        guard verdict.isAnomalous, verdict.seen > verdict.usual.upperBound,
            key.signal != .errors || excursion.errors >= Self.leastErrors
        else { return }
        metric.symptom = Symptom(
            key.signal, at: key.place, peer: key.peer, since: excursion.since, confidence: verdict.confidence,
            detail: "in \(unit): \(verdict.reason)")
    }

    /// Returns a signal's detector settings and unit. The tolerances hide changes that are too small to matter.
    static func measure(of signal: Signal) -> (AnomalySettings, scale: Double, unit: String) {
        let (tolerance, relative, scale, unit): (Double, Double, Double, String) =
            switch signal {
            case .errors: (5, 0, 1, "percent")
            case .cpu: (0.4, 1, 1, "cores")
            case .memory: (128, 0.5, 1 / 1_048_576, "MiB")
            default: (100, 1, 1_000, "ms")
            }
        let settings = AnomalySettings(
            warmUpSamples: AnomalySettings.minWarmUpSamples, tolerance: tolerance, relativeTolerance: relative,
            acceptAfterSamples: signal == .errors ? 86_400 : 3_600)
        return (settings, scale, unit)
    }

    /// Returns the symptoms that follow directly from the state of the instances, without a detector.
    private mutating func states(_ view: SystemView) -> [Symptom] {
        var (next, symptoms) = ([Place: Life](), [Symptom]())
        for instance in view.instances {
            let known = lives[instance.place] ?? Life(crashes: instance.crashes)
            var life = Life(crashes: instance.crashes)
            life.crashedAt = instance.crashes > known.crashes ? view.time : known.crashedAt
            life.startingSince = instance.state == .starting ? known.startingSince ?? view.time : nil
            let offset = clocks[instance.place] ?? 0
            let signs: [(Signal, Bool, String)] = [
                (.crashed, life.crashedAt.map { view.time - $0 < Self.crashLasts } ?? false, ""),
                (
                    .down,
                    instance.state == .unready || view.time - (life.startingSince ?? view.time) > Self.startTakes, ""
                ),
                (.silent, instance.isSilent == true && instance.state != .starting, ""),
                (.clock, abs(offset) > Self.clockSlackSeconds, "by \(Int64(min(max(offset, -1e15), 1e15))) s"),
            ]
            for (signal, holds, detail) in signs where holds {
                let since = known.since[signal] ?? view.time
                life.since[signal] = since
                symptoms.append(Symptom(signal, at: instance.place, since: since, detail: detail))
            }
            next[instance.place] = life
        }
        (lives, clocks) = (next, clocks.filter { next[$0.key] != nil })
        return symptoms
    }
}
