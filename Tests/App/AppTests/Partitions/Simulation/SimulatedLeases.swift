@testable import ApusApp

/// The keys of `OwnerLeases` in a control plane that has outages.
final class SimulatedLeases {
    final class Lease {
        let process: String
        var expiry: Int = 0
        var isCandidate: Bool = false
        var partitions: Set<Int> = []

        init(process: String) {
            self.process = process
        }
    }

    var downUntil: Int = 0
    private let world: SimulatedWorld
    private var leases: [Lease] = []

    init(_ world: SimulatedWorld) {
        self.world = world
    }

    var isDown: Bool { world.now < downUntil }

    var view: OwnerPlan.View {
        var view = OwnerPlan.View()
        for lease in leases where lease.expiry > world.now {
            if lease.isCandidate { view.candidates.append(lease.process) }
            for number in lease.partitions { view.owners[number] = lease.process }
        }
        return view
    }

    /// Returns the same lease if it is alive, and otherwise a new one, which replaces those of the same name.
    func renew(_ known: Lease?, of process: String) -> Lease {
        var lease: Lease = known ?? Lease(process: process)
        if lease.expiry <= world.now {
            for old in leases where old.process == process { old.expiry = 0 }
            lease = Lease(process: process)
            leases = leases.filter { $0.expiry > world.now } + [lease]
        }
        lease.expiry = world.now + 5_000
        return lease
    }

    func claim(_ number: Int, with lease: Lease) -> Bool {
        lease.expiry > world.now && view.owners[number] == nil && lease.partitions.insert(number).inserted
    }

    /// Makes a request. One that fails may still take effect, even after later ones.
    func call<Value>(
        from scope: SimulatedWorld.Scope, during activity: SimulatedWorld.Activity = .other,
        _ effect: @escaping () -> Value,
        failed: @escaping SimulatedWorld.Step, then: @escaping (Value) -> Void
    ) {
        guard isDown || world.fault(oneIn: 100) else {
            return world.read(in: scope, during: activity, effect(), then: then)
        }
        if !isDown { world.after(world.draw(0, 3_000)) { _ = effect() } }
        world.after(world.draw(10, 2_000), in: scope, failed)
    }
}
