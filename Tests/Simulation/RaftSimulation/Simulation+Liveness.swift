import ApusPrimitives
import ApusRaft

/// The liveness phase: the faults end, and the cluster must converge and respond to every client.
extension Simulation {
    private static let checkInterval: UInt64 = 20_000

    func heal() throws(Broken) {
        note(nil, "the faults end")
        isHealed = true
        plan.dropPerMille = 0
        plan.doublePerMille = 0
        plan.longDelayPerMille = 0
        plan.keepsOrder = true
        plan.delay = 100...1_500
        plan.halfwayPerMille = 0
        plan.writeTime = 50...1_000
        plan.stallPerMille = 0
        plan.diskErrorPerMille = 0
        plan.batchPerMille = 0
        network.heal(plan)
        for index in clients.indices {
            clients[index].left = 3
            if clients[index].operation == nil { schedule(.begin(client: index), after: clientRandom.below(20_000)) }
        }
        for node in nodes {
            node.tickTime = FaultPlan.tickTime
            if node.isUp {
                node.isBlocked = false
                node.raft?.storageBecame(writable: true)
                try settle(node)
            } else {
                // Restart retired nodes too, because some log may have a change that adds them again.
                node.isRetired = false
                try restart(node)
            }
        }
        schedule(.checkConvergence, after: Self.checkInterval)
    }

    /// Checks whether the cluster has converged, and otherwise acts as an operator would.
    func checkConvergence() throws(Broken) {
        schedule(.checkConvergence, after: Self.checkInterval)
        guard let leader = currentLeader, let configuration = leader.configuration else { return }
        if let last = leader.configurations.last, last.index <= leader.seenCommit,
            configuration == checker.configurations.last?.configuration
        {
            if configuration.isJoint {
                // An explicit joint configuration must be left on request. The leader leaves an automatic one by
                // itself.
                guard configuration.leaving == .explicit else { return }
                do { _ = try leader.raft?.propose(.leaveJoint) } catch { note(leader, "stays joint: \(error)") }
                try settle(leader)
                return
            }
            for node in nodes where node.isUp && !configuration.contains(node.id) && node !== leader {
                try retire(node, because: configuration)
            }
        }
        for node in nodes where node.isRetired && configuration.contains(node.id) {
            node.isRetired = false
            try restart(node)
        }
        hasConverged = unmetCondition(leader, configuration) == nil
    }

    /// Returns the condition for convergence that does not hold yet, if any.
    private func unmetCondition(_ leader: SimulatedNode, _ configuration: Configuration) -> String? {
        if configuration.isJoint { return "the configuration is joint" }
        if let index = clients.firstIndex(where: { $0.operation != nil || $0.left > 0 }) {
            return "client \(index) has no answer"
        }
        let last = leader.log.lastIndex
        if checker.lastCommitted < last { return "entry \(last) is not committed" }
        for node in nodes where configuration.contains(node.id) {
            guard node.isUp else { return "\(node.id) is down" }
            if node.log.lastIndex != last || node.log.lastTerm != leader.log.lastTerm {
                return
                    "the log of \(node.id) ends at \(node.log.lastIndex) of term \(node.log.lastTerm), not at \(last)"
            }
            if node.store.index != last { return "\(node.id) has applied \(node.store.index), not \(last)" }
        }
        return nil
    }

    func livenessFailure() -> String {
        let time = Virtual.text(plan.livenessTime)
        guard let leader = currentLeader, let configuration = leader.configuration else {
            return "no leader \(time) after the faults ended"
        }
        return "\(unmetCondition(leader, configuration) ?? "nothing is missing") \(time) after the faults ended"
    }
}
