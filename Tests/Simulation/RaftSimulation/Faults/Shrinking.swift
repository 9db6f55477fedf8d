/// Finds the faults that a failing seed needs in order to fail.
package enum Shrinking {
    /// Removes each kind of fault in order, and leaves it out if the seed still violates the same rule. Then shortens
    /// the safety phase. Takes about fifty runs at most.
    package static func shrink(seed: UInt64, plan: FaultPlan, rule: Broken.Rule) -> (plan: FaultPlan, without: [Fault])
    {
        var plan = plan
        var without: [Fault] = []
        for fault in Fault.allCases {
            let candidate = plan.without(fault)
            guard candidate != plan else { continue }
            if Simulation.run(seed: seed, plan: candidate).broken?.rule == rule {
                plan = candidate
                without.append(fault)
            }
        }
        return (plan, without)
    }
}
