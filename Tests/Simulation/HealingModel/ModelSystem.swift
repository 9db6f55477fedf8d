package import ApusHealing
import ApusPrimitives
import Foundation

/// An arithmetic model of a small shop: noisy calls along a graph, faults, and the effect of a healer's steps.
package struct ModelSystem {
    package enum Fault: Hashable, Sendable {
        /// Its calls fail until it is restarted.
        case wedged(Place)
        /// Its calls are slow, also after a restart.
        case slow(Place)
        case paused(Place)
        /// Its calls fail and it is not ready, also after a restart.
        case cutOff(Place)
        /// While it gets calls, its commits keep all instances of its service waiting.
        case slowDisk(Place)
        /// A setting makes the service fail.
        case setting(String)
        /// Its connections are used up while it has fewer than four instances.
        case saturated(String)
        /// All its calls fail, and nothing helps.
        case broken(String)
    }

    package struct Instance: Sendable {
        package let place: Place
        package var isRouted = true
        package var readyAt: Int64 = 0
    }

    /// Callees come before their callers.
    package static let graph: KeyValuePairs<String, [String]> = [
        "payment": [], "inventory": [], "user": [], "cart": ["inventory"], "order": ["cart", "inventory", "payment"],
        "gateway": ["user", "inventory", "cart", "order"],
    ]
    package static let services = graph.map(\.key)

    package private(set) var time: Int64 = 1_800_000_000_000
    package var instances: [Instance]
    package var faults: Set<Fault> = []
    /// The services whose setting is in force, with the time of the change; only a `Fault.setting` makes it harmful.
    package var settings: [String: Int64] = [:]
    /// The calls per second of each instance at noon. At night it is a fifth of that.
    package var callsPerSecond = 20.0
    private var random: SeededRandom

    package init(seed: UInt64) {
        random = SeededRandom(seed: seed)
        instances = Self.services.flatMap { service in
            (1...2).map { Instance(place: Place(service, "\(service)-\($0)")) }
        }
    }

    package func instances(of service: String) -> [Instance] { instances.filter { $0.place.service == service } }

    package mutating func apply(_ step: HealingStep) {
        switch step {
        case .restart(let name, _):
            guard let index = instances.firstIndex(where: { $0.place.instance == name }) else { return }
            let place = instances[index].place
            instances[index] = Instance(place: place, readyAt: time + 3_000)
            faults.subtract([.wedged(place), .paused(place)])
        case .route(let place, let isOn):
            if let index = instances.firstIndex(where: { $0.place == place }) { instances[index].isRouted = isOn }
        case .scale(let service, let from, let to):
            guard instances(of: service).count == from else { return }
            for number in min(from, to)..<max(from, to) {
                let place = Place(service, "\(service)-\(number + 1)")
                instances.removeAll { $0.place == place }
                if to > from { instances.append(Instance(place: place, readyAt: time + 3_000)) }
            }
        case .rollBack(let service): settings[service] = nil
        case .reapply(let service): settings[service] = settings[service] ?? 0
        case .set, .reset: break
        }
    }

    /// Advances the model by one second, and returns its state.
    package mutating func look() -> SystemView {
        time += 1_000
        var view = SystemView(time: time)
        let rate = callsPerSecond * (0.6 + 0.4 * sin(Double(time) / 86_400_000 * 2 * .pi))
        // A noisy neighbour on the machine briefly slows everything down.
        let stall = chance(1.0 / 600) ? Double.random(in: 0.05...0.5, using: &random) : 0
        var outside: [String: (failing: Double, seconds: Double)] = [:]
        for (service, peers) in Self.graph {
            let all = instances(of: service)
            let serving = all.filter { $0.isRouted && $0.readyAt <= time }
            let isSaturated = faults.contains(.saturated(service)) && serving.count < 4
            let isBroken =
                faults.contains(.broken(service)) || faults.contains(.setting(service)) && settings[service] != nil
            let holder = serving.first { faults.contains(.slowDisk($0.place)) }?.place
            if let holder {
                view.transactions += (0..<6).map { (round: Int64) in
                    SystemView.Transaction(at: holder, end: (time - 700 * round) * 1_000_000)
                }
            }
            var sum = (failing: 0.0, seconds: 0.0)
            view.sizes[service] = ServiceSize(replicas: all.count, maximum: 6)
            for instance in all {
                let place = instance.place
                let isPaused = faults.contains(.paused(place)) || faults.contains(.cutOff(place))
                var shown = InstanceView(place)
                shown.state = instance.readyAt > time ? .starting : isPaused ? .unready : .ready
                (shown.isRouted, shown.isSilent) = (instance.isRouted, isPaused)
                view.instances.append(shown)
                guard instance.isRouted, instance.readyAt <= time else { continue }
                var failing = isBroken || isPaused || faults.contains(.wedged(place)) ? 1 : 0.001
                var seconds = 0.005 + (faults.contains(.slow(place)) || isSaturated || holder != nil ? 1.5 : 0)
                for peer in peers where !isPaused {
                    let (peerFailing, peerSeconds) = outside[peer] ?? (1, 0)
                    view.calls.append(calls(at: place, peer: peer, rate, peerFailing, peerSeconds + stall))
                    (failing, seconds) = (max(failing, peerFailing * 0.8), seconds + peerSeconds)
                }
                sum = (sum.failing + failing, sum.seconds + seconds)
                guard !isPaused else { continue }
                view.calls.append(calls(at: place, peer: nil, rate, failing, seconds + stall))
                view.gauges += [
                    .init(.cpu, at: place, rate * 0.005 * noise(0.3) + (chance(0.003) ? 0.8 : 0)),
                    .init(.memory, at: place, 80e6 * noise(0.02)),
                    .init(.connections, at: place, isSaturated ? 1.4 : 0.001 * noise(1)),
                ]
            }
            if !serving.isEmpty {
                outside[service] = (sum.failing / Double(serving.count), sum.seconds / Double(serving.count))
            }
        }
        view.changes = settings.sorted { $0.key < $1.key }.map {
            Change(.setting, of: "\($0)/limit", by: "ada", at: $1, handle: $0)
        }
        return view
    }

    private mutating func calls(at place: Place, peer: String?, _ rate: Double, _ failing: Double, _ seconds: Double)
        -> SystemView.Calls
    {
        var (calls, clock) = (SystemView.Calls(at: place, peer: peer, count: 0, errors: 0, seconds: 0), 0.0)
        while true {
            clock -= log(Double.random(in: .ulpOfOne...1, using: &random)) / rate
            guard clock < 1 else { return calls }
            calls.count += 1
            calls.errors += chance(failing) ? 1 : 0
            calls.seconds += seconds * noise(0.5) + (chance(0.001) ? 1 : 0)
        }
    }

    private mutating func chance(_ share: Double) -> Bool { Double.random(in: 0..<1, using: &random) < share }

    /// A log-normal factor around 1.
    private mutating func noise(_ sigma: Double) -> Double {
        let (radius, angle) = (
            Double.random(in: .ulpOfOne...1, using: &random), Double.random(in: 0..<1, using: &random)
        )
        return exp(sigma * (-2 * log(radius)).squareRoot() * cos(2 * .pi * angle))
    }
}
