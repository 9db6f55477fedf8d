import ApusHealing

/// Runs a healer at the level `act` on a `ModelSystem` without faults, in which only harmless settings change.
package struct QuietRun {
    package private(set) var incidents = 0
    /// The number of incidents that got a cause, and so notified an operator.
    package private(set) var notified = 0
    package private(set) var actions = 0

    package init(seconds: Int, seed: UInt64) {
        var (system, judge) = (ModelSystem(seed: seed), SymptomJudge())
        var machine = HealingMachine(name: "a", level: .act, playbooks: Playbook.standard)
        var all: [Incident] = []
        for second in 0..<seconds {
            if second % 1_800 == 60 { system.settings[ModelSystem.services[second / 1_800 % 6]] = system.time }
            let view = system.look()
            if let order = machine.step(judge.judge(view), in: view) {
                for step in order.steps { system.apply(step) }
                machine.finished(order, failure: nil, at: view.time)
            }
            all += machine.ledger.takeFinished()
        }
        all += machine.ledger.incidents
        (incidents, notified) = (all.count, all.count { !$0.causes.isEmpty })
        actions = all.flatMap(\.events).count { $0.kind == .acted }
    }
}
