/// Compares the recent samples of an instance with those of the other instances of its service.
///
/// A detector compares an instance only with its own past. When a shared host or dependency slows all instances, their
/// detectors fire one after another, and the first would look like an outlier.
struct PeerComparison: Sendable {
    private struct Key: Hashable {
        let service: String
        let peer: String?
        let signal: Signal
    }

    private static let signals: [Signal] = [.latency, .errors, .cpu]
    private static let maxSamples: Int = 5
    /// The time after its last sample at which an instance is forgotten, in milliseconds.
    private static let maxAge: Int64 = 30_000

    private var series: [Key: [Place: (samples: [Double], time: Int64)]] = [:]

    mutating func record(_ value: Double, of signal: Signal, at place: Place, peer: String?, time: Int64) {
        guard place.instance != nil, Self.signals.contains(signal) else { return }
        let key = Key(service: place.service, peer: peer, signal: signal)
        let earlier: [Double] = series[key]?[place]?.samples ?? []
        series[key, default: [:]][place] = (earlier.suffix(Self.maxSamples - 1) + [value], time)
    }

    mutating func removeExpired(at now: Int64) {
        series = series.mapValues { $0.filter { abs(now - $0.value.time) <= Self.maxAge } }.filter { !$1.isEmpty }
    }

    /// Returns the other instances with a recent sample of at least half the median of the symptom's instance.
    func instances(sharing symptom: Symptom) -> [Place] {
        let all = series[Key(service: symptom.place.service, peer: symptom.peer, signal: symptom.signal)] ?? [:]
        guard let own = all[symptom.place]?.samples.sorted() else { return [] }
        let limit: Double = own[own.count / 2] / 2
        return all.filter { $0.key != symptom.place && $0.value.samples.contains { $0 >= limit } }.keys.sorted()
    }
}
