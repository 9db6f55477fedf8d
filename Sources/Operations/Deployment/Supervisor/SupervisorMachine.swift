import ApusPrimitives
import ApusResilience
import Foundation

/// Decides which processes of a supervisor start and end. It does no I/O: `step` says what to do.
struct SupervisorMachine {
    struct ID: Hashable, CustomStringConvertible {
        /// The index of the plan.
        let service: Int
        let number: Int
        let description: String
    }

    enum Action: Equatable {
        /// The caller reports `started` and then `ended`, or only `ended` if the start fails.
        case start(ID)
        case terminate(ID)
        case kill(ID)
    }

    private enum Phase: Equatable {
        /// `step` moves it to `launching`.
        case waiting(until: MonotonicTime?)
        /// `started` moves it to `running`, and `ended` to `waiting`.
        case launching
        /// `ended` moves it to `waiting`.
        case running(since: MonotonicTime)
    }

    private enum Ending: Equatable {
        case wanted(force: Bool)
        case terminated(killAt: MonotonicTime)
        case killed
    }

    private struct Instance {
        let id: ID
        var view: DeployedInstance
        var phase = Phase.waiting(until: nil)
        var ending: Ending?
        /// The number of consecutive unexpected exits.
        var failures: Int = 0
        var failedProbes = 0

        var hasProcess: Bool { if case .waiting = phase { false } else { true } }
        var isReady: Bool { view.state == .ready }

        mutating func end(force: Bool = false) {
            guard hasProcess, ending == nil || (force && ending != .killed) else { return }
            (ending, view.state) = (.wanted(force: force), .stopping)
        }
    }

    private struct Service {
        let plan: ServicePlan
        var replicas: Int
        var replicasBeforeStop: Int
        var revision: String = "1"
        /// The highest revision so far. A rollback does not lower it, so that no number is used twice.
        var highestRevision: Int = 1
        /// Whether the services in `plan.after` have been ready.
        var mayStart = false
        /// Sorted by number.
        var instances: [Instance] = []

        var isReady: Bool { instances.count(where: \.isReady) >= replicas }
    }

    static let maxFailedProbes = 2

    private var services: [Service]
    private(set) var isShuttingDown = false

    init(_ plans: [ServicePlan]) {
        services = plans.map { Service(plan: $0, replicas: $0.replicas, replicasBeforeStop: $0.replicas) }
        for index in services.indices { resize(index) }
    }

    var isFinished: Bool { isShuttingDown && services.allSatisfy(\.instances.isEmpty) }

    var view: [DeployedService] {
        services.map {
            DeployedService(
                name: $0.plan.name, replicas: $0.replicas, replicaRange: $0.plan.replicaRange,
                revision: $0.revision,
                instances: $0.instances.map(\.view))
        }.sorted { $0.name < $1.name }
    }

    func id(of name: String) throws(DeploymentError) -> ID {
        let all = services.flatMap(\.instances).map(\.id)
        guard let id = all.first(where: { $0.description == name }) else {
            throw .unknown("instance", name, among: all.map(\.description))
        }
        return id
    }

    func revision(of id: ID) -> String? { services[id.service].instances.first { $0.id == id }?.view.revision }

    // MARK: Commands

    mutating func scale(_ name: String, to replicas: Int) throws(DeploymentError) {
        let index = try index(of: name)
        try DeployedService.check(replicas, in: services[index].plan.replicaRange, of: name)
        setReplicas(replicas, of: index)
    }

    mutating func stop(_ name: String) throws(DeploymentError) { setReplicas(0, of: try index(of: name)) }

    mutating func start(_ name: String) throws(DeploymentError) {
        let index = try index(of: name)
        if services[index].replicas == 0 { try scale(name, to: max(1, services[index].replicasBeforeStop)) }
    }

    mutating func restart(service name: String) throws(DeploymentError) {
        let index = try index(of: name)
        services[index].highestRevision += 1
        services[index].revision = "\(services[index].highestRevision)"
    }

    mutating func rollBack(_ name: String, from current: String, to revision: String) throws(DeploymentError) {
        let index = try index(of: name)
        guard [current, revision].contains(services[index].revision) else { throw .redeployed(name, since: current) }
        services[index].revision = revision
    }

    mutating func restart(instance name: String, force: Bool) throws(DeploymentError) {
        let id = try id(of: name)
        _ = try index(of: services[id.service].plan.name)
        change(id) { instance in
            if instance.hasProcess { instance.end(force: force) } else { instance.phase = .waiting(until: nil) }
        }
    }

    /// - Parameter force: kills all instances immediately.
    mutating func shutDown(force: Bool) {
        isShuttingDown = true
        for instance in services.flatMap(\.instances) where force { change(instance.id) { $0.end(force: true) } }
    }

    // MARK: Events

    mutating func started(_ id: ID, process: Int32, at now: MonotonicTime, date: Date) {
        change(id) { ($0.phase, $0.view.process, $0.view.started) = (.running(since: now), process, date) }
    }

    mutating func probed(_ id: ID, isReady: Bool) {
        change(id) { instance in
            guard case .running = instance.phase, instance.ending == nil else { return }
            instance.failedProbes = isReady ? 0 : instance.failedProbes + 1
            if isReady {
                instance.view.state = .ready
            } else if instance.isReady, instance.failedProbes >= Self.maxFailedProbes {
                instance.view.state = .unready
            }
        }
    }

    mutating func ended(_ id: ID, how: String, at now: MonotonicTime) {
        let backoff = services[id.service].plan.backoff
        change(id) { instance in
            guard instance.hasProcess else { return }
            let isUnasked = instance.ending == nil
            if case .running(let since) = instance.phase, now - since >= backoff.calm { instance.failures = 0 }
            if isUnasked {
                instance.failures += 1
                (instance.view.restarts, instance.view.lastEnd) = (instance.view.restarts + 1, how)
            }
            let pause = Backoff(from: backoff.first, to: backoff.longest).delay(afterFailures: instance.failures)
            (instance.phase, instance.ending) = (.waiting(until: isUnasked ? now + pause : nil), nil)
            (instance.view.state, instance.view.process, instance.view.started) = (.waiting, nil, nil)
        }
    }

    /// Returns the actions that are due. Call it after every input, and periodically.
    mutating func step(at now: MonotonicTime) -> [Action] {
        var actions: [Action] = []
        for index in services.indices {
            let plan = services[index].plan
            if isShuttingDown, !services.contains(where: { $0.plan.after.contains(plan.name) && !$0.instances.isEmpty })
            {
                services[index].replicas = 0
            }
            if services.allSatisfy({ !plan.after.contains($0.plan.name) || $0.isReady }) {
                services[index].mayStart = true
            }
            resize(index)
            roll(index)
            for position in services[index].instances.indices {
                if let action = advance(position, of: index, at: now) { actions.append(action) }
            }
        }
        return actions
    }

    private mutating func advance(_ position: Int, of index: Int, at now: MonotonicTime) -> Action? {
        let service = services[index]
        var instance = service.instances[position]
        defer { services[index].instances[position] = instance }
        switch (instance.phase, instance.ending) {
        case (.waiting(let until), _) where service.mayStart && !isShuttingDown && (until ?? now) <= now:
            (instance.phase, instance.view.state, instance.view.revision) = (.launching, .starting, service.revision)
            return .start(instance.id)
        case (.running, .wanted(force: false)):
            instance.ending = .terminated(killAt: now + service.plan.grace)
            return .terminate(instance.id)
        case (.running, .wanted(force: true)):
            instance.ending = .killed
            return .kill(instance.id)
        case (.running, .terminated(let killAt)) where killAt <= now:
            instance.ending = .killed
            return .kill(instance.id)
        default:
            return nil
        }
    }

    private mutating func setReplicas(_ replicas: Int, of index: Int) {
        if services[index].replicas > 0 { services[index].replicasBeforeStop = services[index].replicas }
        services[index].replicas = replicas
        resize(index)
    }

    /// Adds or removes instances to match `replicas`. The highest numbers are removed first.
    private mutating func resize(_ index: Int) {
        let (name, replicas, revision) = (services[index].plan.name, services[index].replicas, services[index].revision)
        var instances = services[index].instances.filter { $0.id.number <= replicas || $0.hasProcess }
        for position in instances.indices where instances[position].id.number > replicas { instances[position].end() }
        for number in stride(from: 1, through: replicas, by: 1)
        where !instances.contains(where: { $0.id.number == number }) {
            let id = ID(service: index, number: number, description: "\(name)-\(number)")
            let view = DeployedInstance(name: id.description, service: name, state: .waiting, revision: revision)
            instances.append(Instance(id: id, view: view))
        }
        services[index].instances = instances.sorted { $0.id.number < $1.id.number }
    }

    /// Stops a ready old instance only while all others are ready, so a broken revision costs just one instance.
    private mutating func roll(_ index: Int) {
        let service = services[index]
        let old = service.instances.filter { $0.view.revision != service.revision }
        for instance in service.instances.allSatisfy(\.isReady) ? Array(old.prefix(1)) : old.filter({ !$0.isReady }) {
            change(instance.id) { $0.end() }
        }
    }

    private mutating func change(_ id: ID, _ body: (inout Instance) -> Void) {
        guard let position = services[id.service].instances.firstIndex(where: { $0.id == id }) else { return }
        body(&services[id.service].instances[position])
    }

    private func index(of name: String) throws(DeploymentError) -> Int {
        guard !isShuttingDown else { throw DeploymentError(.unavailable, "the supervisor is shutting down") }
        guard let index = services.firstIndex(where: { $0.plan.name == name }) else {
            throw .unknown("service", name, among: services.map(\.plan.name).sorted())
        }
        return index
    }
}
