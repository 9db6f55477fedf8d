/// A service that a `LocalSupervisor` keeps running.
package struct ServicePlan: Sendable {
    /// The backoff before a process that has exited is restarted.
    package struct Backoff: Hashable, Sendable {
        /// The initial delay. It doubles each time the process exits before it has run for `calm`.
        package var first = Duration.milliseconds(100)
        package var longest = Duration.seconds(5)
        package var calm = Duration.seconds(10)

        package init() {}
    }

    package static let maxReplicas = 100

    /// Its instances are called `name-1`, `name-2` and so on.
    package var name: String
    package var replicas: Int
    /// The allowed numbers of replicas, within 0 to `maxReplicas`.
    package var replicaRange: ClosedRange<Int>
    /// The services that must be ready before this one first starts, and that stop after it.
    package var after: [String]
    package var backoff = Backoff()
    /// The time from SIGTERM to SIGKILL.
    package var grace = Duration.seconds(10)
    /// The probe interval once an instance has been ready.
    package var probeInterval = Duration.seconds(1)
    /// Called before each start of an instance, with its number, which counts from 1.
    package var instance: @Sendable (_ number: Int) throws -> ProcessPlan

    /// - Parameter replicaRange: by default the service cannot be scaled.
    package init(
        _ name: String, replicas: Int = 1, replicaRange: ClosedRange<Int>? = nil, after: [String] = [],
        instance: @escaping @Sendable (_ number: Int) throws -> ProcessPlan
    ) {
        (self.name, self.replicas, self.replicaRange) = (name, replicas, replicaRange ?? replicas...replicas)
        (self.after, self.instance) = (after, instance)
    }

    /// - Returns: the first service that cannot be run, and why.
    static func validationError(in plans: [ServicePlan]) -> (service: String, reason: String)? {
        for plan in plans {
            if let reason = plan.validationError(among: plans) { return (plan.name, reason) }
        }
        var left = plans
        while let free = left.firstIndex(where: { plan in !left.contains { plan.after.contains($0.name) } }) {
            left.remove(at: free)
        }
        return left.first.map { ($0.name, "'after' has a cycle among \(left.map(\.name).joined(separator: ", "))") }
    }

    private func validationError(among plans: [ServicePlan]) -> String? {
        if name.wholeMatch(of: /[A-Za-z][A-Za-z0-9_\-]{0,59}/) == nil {
            return "a name has 1 to 60 letters, digits, dashes and underscores, and begins with a letter"
        }
        if plans.count(where: { $0.name == name }) > 1 { return "there are two services of this name" }
        if let other = plans.first(where: {
            name.hasPrefix($0.name + "-") && Int(name.dropFirst($0.name.count + 1)) != nil
        }) {
            return "this is the name of an instance of \(other.name)"
        }
        if replicaRange.lowerBound < 0 || replicaRange.upperBound > Self.maxReplicas {
            return "a service has 0 to \(Self.maxReplicas) instances"
        }
        if !replicaRange.contains(replicas) {
            return "\(replicas) instances are not within \(replicaRange.lowerBound) to \(replicaRange.upperBound)"
        }
        return after.first { name in !plans.contains { $0.name == name } }.map {
            "'after' names '\($0)', which is no service"
        }
    }
}

/// One process of a service.
package struct ProcessPlan: Sendable {
    package var command: ProcessCommand
    /// `host:port`, once that is known.
    package var address: @Sendable () -> String?
    /// The readiness probe, which must enforce its own timeout. If nil, a process is ready after half a second.
    package var isReady: (@Sendable () async -> Bool)?

    package init(
        _ command: ProcessCommand, address: @escaping @Sendable () -> String? = { nil },
        isReady: (@Sendable () async -> Bool)? = nil
    ) {
        (self.command, self.address, self.isReady) = (command, address, isReady)
    }
}
