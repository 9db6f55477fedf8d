import ApusPrimitives

/// Instances that vanished recently. Those lost in a mass loss are kept as a fallback for a service that has no other.
struct VanishedInstances: Sendable {
    private struct Loss {
        let instance: ServiceInstance
        let time: MonotonicTime
    }

    static let capacity = 100_000

    private let rule: SelfPreservation
    private var recent: [Bytes: Loss] = [:]
    private var preserved: [Bytes: Loss] = [:]
    /// Until this time, further losses count as part of the last mass loss.
    private var crowdEnds = MonotonicTime.zero

    init(_ rule: SelfPreservation) {
        self.rule = rule
    }

    /// - Returns: the services with newly preserved instances.
    mutating func note(_ instance: ServiceInstance, remaining: Int, at now: MonotonicTime) -> [String] {
        guard recent.count + preserved.count < Self.capacity else { return [] }
        recent[instance.key] = Loss(instance: instance, time: now)
        if now >= crowdEnds {
            guard rule.applies(toLosing: recent.count, of: recent.count + remaining) else { return [] }
            crowdEnds = now + rule.window
        }
        defer { recent = [:] }
        preserved.merge(recent) { $1 }
        return recent.values.map(\.instance.service)
    }

    mutating func forget(_ key: Bytes) {
        (recent[key], preserved[key]) = (nil, nil)
    }

    /// Forgets the earlier owners of the partition that an instance serves, if it serves one.
    mutating func forgetOwners(before instance: ServiceInstance) {
        guard let label = instance.partition else { return }
        for (key, loss) in [recent, preserved].joined() where loss.instance.service == instance.service {
            if loss.instance.partition?.number == label.number { forget(key) }
        }
    }

    /// - Returns: the services that lost preserved instances.
    mutating func expire(at now: MonotonicTime) -> [String] {
        recent = recent.filter { now - $0.value.time < rule.window }
        let expired = preserved.filter { now - $0.value.time >= rule.duration }
        for key in expired.keys { preserved[key] = nil }
        return expired.values.map(\.instance.service)
    }

    func instances(of service: String) -> [ServiceInstance] {
        preserved.values.lazy.map(\.instance).filter { $0.service == service }.sorted { $0.id < $1.id }
    }
}
