import ApusHealing
import ApusPrimitives
import Foundation
import HealingModel
import TestSupport
import Testing

/// Runs two healers on one ledger. They crash, lose their view and fail to execute steps at random, and must then
/// settle in a period without faults.
struct HealerSimulationTests {
    private struct Simulation {
        var system: ModelSystem
        var random: SeededRandom
        var stored = HealingLedger()
        var machines: [HealingMachine] = []
        var thresholds = Thresholds()
        var births = 0
        var isStormy = true
        var finished: [Incident] = []
        var deeds: [(time: Int64, step: HealingStep)] = []
        let playbooks = Playbook.standard.map { playbook in
            var playbook = playbook
            (playbook.times, playbook.period, playbook.keep) = (
                2, .seconds(150), playbook.keep.map { _ in .seconds(40) }
            )
            return playbook
        }

        init(seed: UInt64) {
            (system, random) = (ModelSystem(seed: seed), SeededRandom(seed: ~seed))
            system.callsPerSecond = 8
            machines = [newborn(), newborn()]
        }

        mutating func chance(_ share: Double) -> Bool { isStormy && Double.random(in: 0..<1, using: &random) < share }

        mutating func newborn() -> HealingMachine {
            births += 1
            return HealingMachine(name: "\(births)", level: .act, playbooks: playbooks)
        }

        mutating func disturb() {
            if chance(0.02) { system.faults = [] }
            guard chance(0.04), let place = system.instances.randomElement(using: &random)?.place else { return }
            let faults: [ModelSystem.Fault] = [
                .wedged(place), .slow(place), .paused(place), .setting(place.service), .saturated(place.service),
                .broken(place.service), .cutOff(place),
            ]
            system.faults.insert(faults[Int.random(in: faults.indices, using: &random)])
            if system.faults.contains(.setting(place.service)) || chance(0.3) {
                system.settings[place.service] = system.time
            }
        }

        mutating func tick() throws {
            disturb()
            var view = system.look()
            let symptoms = thresholds.judge(view)
            if chance(0.03) { view.blindness = "no registry" }
            // Both healers read the ledger before either writes it.
            let read = stored
            for index in machines.indices.shuffled(using: &random) {
                if chance(0.004) { machines[index] = newborn() }
                machines[index].ledger = read
                let order = machines[index].step(symptoms, in: view)
                guard stored == read, machines[index].ledger != read else { continue }
                finished += machines[index].ledger.takeFinished()
                stored = machines[index].ledger
                guard let order else { continue }
                #expect(view.blindness == nil)
                let (dies, fails) = (chance(0.15), chance(0.1))
                if !(dies || fails) || chance(0.5) {
                    for step in order.steps { perform(step, symptoms) }
                }
                if dies {
                    machines[index] = newborn()
                    stored = try JSONDecoder().decode(HealingLedger.self, from: JSONEncoder().encode(stored))
                } else {
                    machines[index].finished(order, failure: fails ? "refused" : nil, at: view.time)
                    stored = machines[index].ledger
                }
            }
        }

        mutating func perform(_ step: HealingStep, _ symptoms: [Symptom]) {
            func good() -> Set<String> {
                let good = system.instances.filter { instance in
                    instance.isRouted && instance.readyAt <= system.time
                        && !symptoms.contains { $0.place == instance.place }
                }
                return Set(good.map(\.place.service))
            }
            let before = good()
            system.apply(step)
            deeds.append((system.time, step))
            #expect(before.isSubset(of: good()), "\(step) took the last good instance away")
            #expect(system.instances.count { !$0.isRouted } <= 2, "more are drained than at_once allows")
        }
    }

    @Test(arguments: Search.seeds(2, of: 1...2_000))
    func `budgets hold, healthy instances stay, and remediations that did not help are reverted`(seed: UInt64) throws {
        var simulation = Simulation(seed: seed)
        for _ in 0..<400 { try simulation.tick() }
        (simulation.isStormy, simulation.system.faults) = (false, [])
        for _ in 0..<150 { try simulation.tick() }

        let kinds: [(HealingStep) -> Bool] = [
            { if case .restart = $0 { true } else { false } }, { if case .rollBack = $0 { true } else { false } },
            { if case .route(_, false) = $0 { true } else { false } },
            { if case .scale(_, let from, let to) = $0 { to > from } else { false } },
        ]
        for isOfKind in kinds {
            let times = simulation.deeds.filter { isOfKind($0.step) }.map(\.time)
            #expect(zip(times, times.dropFirst(2)).allSatisfy { $1 - $0 >= 150_000 }, "\(simulation.deeds)")
        }
        let incidents = simulation.finished + simulation.stored.incidents
        // After `maximumUndoings` failed reverts, a remediation stays in effect and operators are notified.
        let abandoned = incidents.flatMap(\.events).filter { $0.text.hasPrefix("could not undo") }
        let instances = simulation.system.instances
        #expect(instances.count == 12 || abandoned.contains { $0.text.contains("“scale") })
        for instance in instances where !instance.isRouted {
            #expect(abandoned.contains { $0.subject == "\(instance.place)" })
        }
        #expect(incidents.map(\.number).sorted() == Array(1..<incidents.count + 1))
        for incident in incidents {
            for (index, deed) in incident.events.enumerated()
            where deed.kind == .acted && !deed.text.hasPrefix("restart") {
                let sequel = incident.events[index...].filter { $0.subject == deed.subject }
                let isSettled = sequel.contains { [.helped, .undone].contains($0.kind) || abandoned.contains($0) }
                #expect(isSettled, "\(incident.events)")
            }
        }
    }
}
