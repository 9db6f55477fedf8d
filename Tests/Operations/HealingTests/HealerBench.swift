import ApusHealing
import HealingModel

/// A `ModelSystem` with one healer. Thresholds stand in for the detectors, which are too slow for thousands of runs.
struct HealerBench {
    var system: ModelSystem
    var machine: HealingMachine
    private(set) var steps: [HealingStep] = []
    private var thresholds = Thresholds()
    private var detectors: SymptomJudge?

    init(_ level: HealingLevel = .act, playbooks: [Playbook] = Playbook.standard, seed: UInt64 = 1) {
        (system, machine) = (ModelSystem(seed: seed), HealingMachine(name: "a", level: level, playbooks: playbooks))
        run(seconds: 20)
    }

    /// Returns a bench with the real detectors, whose symptoms outlast their samples.
    static func withDetectors(seed: UInt64 = 1) -> HealerBench {
        var bench = HealerBench(seed: seed)
        bench.detectors = SymptomJudge()
        bench.run(seconds: 15)
        return bench
    }

    var events: [Incident.Event] { machine.ledger.incidents.flatMap(\.events) }
    var story: [Incident.Event.Kind] { events.map(\.kind) }
    var question: Incident.Question? { machine.ledger.incidents.last?.question }

    func said(_ text: String) -> Bool { events.contains { $0.text.contains(text) } }

    mutating func run(seconds: Int, failure: String? = nil, _ change: (inout SystemView) -> Void = { _ in }) {
        for _ in 0..<seconds {
            var view = system.look()
            change(&view)
            guard let order = machine.step(detectors?.judge(view) ?? thresholds.judge(view), in: view) else { continue }
            steps += order.steps
            for step in order.steps where failure == nil { system.apply(step) }
            machine.finished(order, failure: failure, at: view.time)
        }
    }

    mutating func breakSetting(of service: String) {
        system.faults.insert(.setting(service))
        system.settings[service] = system.time
    }
}

/// Reports a symptom when a metric is beyond a fixed limit in two consecutive evaluations.
struct Thresholds {
    private var since: [Symptom: Int64] = [:]

    mutating func judge(_ view: SystemView) -> [Symptom] {
        var found: [Symptom] = []
        for calls in view.calls where calls.count > 0 {
            if calls.errors > max(1, calls.count / 20) {
                found.append(Symptom(.errors, at: calls.place, peer: calls.peer, since: 0))
            }
            if calls.seconds > calls.count * 0.4 {
                found.append(Symptom(.latency, at: calls.place, peer: calls.peer, since: 0))
            }
        }
        found += view.gauges.filter { $0.signal == .connections && $0.value > 1 }.map {
            Symptom(.connections, at: $0.place, since: 0)
        }
        found += view.instances.filter { $0.state == .unready }.map { Symptom(.down, at: $0.place, since: 0) }
        since = Dictionary(uniqueKeysWithValues: found.map { ($0, since[$0] ?? view.time) })
        return found.compactMap { symptom in
            since[symptom].flatMap {
                $0 < view.time ? Symptom(symptom.signal, at: symptom.place, peer: symptom.peer, since: $0) : nil
            }
        }
    }
}
