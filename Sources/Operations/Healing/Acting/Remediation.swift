/// One operation that the healer executes. All except `restart` are idempotent.
package enum HealingStep: Hashable, Codable, Sendable {
    case restart(instance: String, force: Bool)
    case route(Place, isOn: Bool)
    /// Scales the service, but only if it still has `from` replicas.
    case scale(service: String, from: Int, to: Int)
    /// Reverts the change with this `Change.handle`, unless its subject has changed again.
    case rollBack(String)
    /// Undoes a `rollBack`, unless its subject has changed again.
    case reapply(String)
    /// Sets a setting, but only if it has its default.
    case set(String, to: String)
    /// Restores a setting's default, but only if it still has this value.
    case reset(String, from: String)

    var opposite: HealingStep? {
        switch self {
        case .restart, .reapply, .reset: nil
        case .route(let place, let isOn): .route(place, isOn: !isOn)
        case .scale(let service, let from, let to): .scale(service: service, from: to, to: from)
        case .rollBack(let handle): .reapply(handle)
        case .set(let setting, let value): .reset(setting, from: value)
        }
    }
}

struct Remediation: Hashable, Codable, Sendable {
    struct PlanError: Error {
        let reason: String
    }

    let service: String
    let target: String
    /// A description, such as "drain order-2".
    let words: String
    let steps: [HealingStep]
    /// True if it replaces all instances of the service. A stored one may lack it.
    var isRollout: Bool?

    var undoing: [HealingStep] { steps.reversed().compactMap(\.opposite) }
    var drained: [Place] { steps.compactMap { if case .route(let place, false) = $0 { place } else { nil } } }

    var addedInstances: Int {
        steps.reduce(0) { if case .scale(_, let from, let to) = $1 { $0 + to - from } else { $0 } }
    }

    /// Returns whether the remediation itself explains a symptom: load shedding rejects calls on purpose.
    func causes(_ symptom: Symptom) -> Bool {
        symptom.signal == .errors && steps.contains { if case .set = $0 { true } else { false } }
    }

    /// - Returns: nil if the action does not apply, such as draining an instance that is not registered.
    static func plan(
        _ action: Playbook.Action, for cause: Cause, _ symptoms: [Symptom], _ view: SystemView
    ) throws(PlanError) -> Remediation? {
        let (service, instances) = (cause.service, view.instances(of: cause.service))
        let suspect = instances.first { cause.kind == .instance && $0.place.instance == cause.subject }
        func make(_ verb: String, _ target: String, _ more: String = "", _ steps: [HealingStep]) -> Remediation {
            Remediation(service: service, target: target, words: "\(verb) \(target)\(more)", steps: steps)
        }
        switch action {
        case .restart:
            guard let suspect, suspect.state != .starting, view.sizes[service] != nil else { return nil }
            if suspect.state == .ready { try view.spare([suspect.place], symptoms) }
            return make(
                "restart", cause.subject, "", [.restart(instance: cause.subject, force: suspect.state == .unready)])
        case .scale(let count):
            guard let size = view.sizes[service], size.replicas > 0 else { return nil }
            let to = try size.grown(by: count, service)
            return make(
                "scale", service, " from \(size.replicas) to \(to) instances",
                [.scale(service: service, from: size.replicas, to: to)])
        case .drain, .eject:
            guard let suspect, suspect.isRouted == true, suspect.state != .starting else { return nil }
            try view.spare([suspect.place], symptoms)
            let drain = HealingStep.route(suspect.place, isOn: false)
            if action == .drain { return make("drain", cause.subject, "", [drain]) }
            guard let size = view.sizes[service] else { return nil }
            let grow = HealingStep.scale(service: service, from: size.replicas, to: try size.grown(by: 1, service))
            return make("eject", cause.subject, " and start another", [drain, grow])
        case .rollBack where cause.kind == .deploy:
            guard let handle = cause.handle else {
                throw .init(
                    reason: cause.obstacle ?? "the deployment has no earlier revision of \(cause.subject) to restore")
            }
            return Remediation(
                service: service, target: cause.subject, words: "roll back the deploy of \(cause.subject)",
                steps: [.rollBack(handle)], isRollout: true)
        case .rollBack:
            return cause.handle.map { make("roll back", cause.subject, "", [.rollBack($0)]) }
        case .shed(let pattern, let value):
            let setting = pattern.replacing("${service}", with: service)
            return make("shed load of", service, " by \(setting)", [.set(setting, to: value)])
        case .failOver:
            let affected: [Place] =
                symptoms.flatMap { [$0.place] + $0.sharedWith } + view.persistentlySlowInstances(of: service)
            let unhealthy: [InstanceView] = instances.filter {
                $0.place == suspect?.place || affected.contains($0.place)
            }
            // A single instance that is not an outlier is no evidence against its zone.
            guard suspect != nil || unhealthy.count > 1, let zone = unhealthy.first?.zone,
                unhealthy.allSatisfy({ $0.zone == zone })
            else { return nil }
            let leaving = instances.filter { $0.zone == zone && $0.isRouted == true }.map(\.place)
            guard !leaving.isEmpty else { return nil }
            try view.spare(leaving, symptoms)
            return make("fail over", service, " from the zone \(zone)", leaving.map { .route($0, isOn: false) })
        }
    }
}

extension ServiceSize {
    fileprivate func grown(by count: Int, _ service: String) throws(Remediation.PlanError) -> Int {
        guard replicas < maximum else { throw .init(reason: "\(service) may have no more than \(maximum) instances") }
        return min(replicas + count, maximum)
    }
}

extension SystemView {
    /// Returns the instances that are ready, get calls and have no symptom.
    func goodInstances(of service: String, _ symptoms: [Symptom]) -> [Place] {
        let all = instances(of: service)
        let isRegistered = all.contains { $0.isRouted != nil }
        return all.filter { $0.state == .ready && (!isRegistered || $0.isRouted == true) }.map(\.place)
            .filter { place in !symptoms.contains { $0.place == place } }
    }

    /// Throws unless half of the instances stay healthy and in use. Fewer might be overloaded, or lack a quorum.
    fileprivate func spare(_ leaving: [Place], _ symptoms: [Symptom]) throws(Remediation.PlanError) {
        let service = leaving[0].service
        let (good, all) = (goodInstances(of: service, symptoms).count { !leaving.contains($0) }, instances(of: service))
        guard good * 2 >= all.count else {
            throw .init(reason: "only \(good) of the \(all.count) instances of \(service) would remain healthy")
        }
    }
}
