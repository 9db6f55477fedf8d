import ApusPrimitives

/// A chaos experiment, which tests that a steady state survives a fault. See docs/guides/operations/chaos.md.
package struct Experiment: Sendable {
    /// One condition of the steady state.
    package struct Check: Sendable {
        package var name: String
        package var timeout: Duration
        /// Called before each round with the current instances, because a restart may change an address.
        package var probe: @Sendable ([DeployedService]) throws -> Probe

        package init(
            _ name: String, timeout: Duration = .seconds(2),
            probe: @escaping @Sendable ([DeployedService]) throws -> Probe
        ) {
            (self.name, self.timeout, self.probe) = (name, timeout, probe)
        }
    }

    /// Which instances get the fault.
    package enum Radius: Hashable, Sendable {
        case instances([String])
        /// This many instances of a service, chosen by the seed.
        case count(Int, of: String)
        /// A share of a service's instances, above 0 and at most 1: rounded down, but at least one.
        case share(Double, of: String)
    }

    package var name: String
    package var steadyState: [Check]
    /// The wait between two rounds of checks.
    package var interval = Duration.milliseconds(500)
    /// How many rounds in a row may fail without breaking the steady state.
    package var tolerance = 0
    package var fault: ChaosFault
    package var radius: Radius
    /// How long the fault lasts, unless the steady state breaks first.
    package var duration: Duration
    /// The time after the fault within which the steady state must hold and the targets must be ready.
    package var recovery = Duration.seconds(30)
    /// The seed for choosing the targets and for the packet loss.
    package var seed: UInt64

    package init(
        _ name: String, steadyState: [Check], fault: ChaosFault, radius: Radius, duration: Duration,
        seed: UInt64 = .random(in: 0..<1_000_000)
    ) {
        (self.name, self.steadyState, self.fault) = (name, steadyState, fault)
        (self.radius, self.duration, self.seed) = (radius, duration, seed)
    }

    /// Returns the sorted names of the instances that the radius and the seed select.
    ///
    /// - Throws: `.notFound`; `.outOfRange` if the service has too few.
    package func targets(on deployment: some Deployment) async throws -> [String] {
        func choose(from service: String, count: (_ all: Int) -> Int) async throws -> [String] {
            let names = try await deployment.service(service).instances.filter { $0.state != .stopping }.map(\.name)
            let count = max(1, count(names.count))
            guard count <= names.count else {
                throw DeploymentError(
                    .outOfRange, "the radius is \(count) instances, and \(service) has \(names.count)")
            }
            var random = SeededRandom(seed: seed)
            return names.shuffled(using: &random).prefix(count).sorted()
        }
        switch radius {
        case .count(let count, let service): return try await choose(from: service) { _ in count }
        // In floating point, 29 % of 100 is slightly less than 29.
        case .share(let share, let service): return try await choose(from: service) { Int(Double($0) * share + 1e-9) }
        case .instances(let names):
            let all = try await deployment.services().flatMap(\.instances).map(\.name)
            if let name = names.first(where: { !all.contains($0) }) {
                throw DeploymentError.unknown("instance", name, among: all)
            }
            return Set(names).sorted()
        }
    }
}
