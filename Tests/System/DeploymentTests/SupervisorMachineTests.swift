import ApusPrimitives
import Foundation
import TestSupport
import Testing

@testable import ApusDeployment

struct SupervisorMachineTests {
    /// Drives a `SupervisorMachine` whose processes start immediately.
    private struct World {
        var machine: SupervisorMachine
        var now = MonotonicTime.zero

        init(_ services: (name: String, replicas: Int, after: [String])...) {
            machine = SupervisorMachine(
                services.map {
                    ServicePlan($0.name, replicas: $0.replicas, replicaRange: 1...4, after: $0.after) { _ in
                        ProcessPlan(ProcessCommand("true", environment: [:]))
                    }
                })
        }

        @discardableResult
        mutating func step(after delay: Duration = .zero) -> [String] {
            now = now + delay
            let actions = machine.step(at: now)
            for case .start(let id) in actions { machine.started(id, process: 1, at: now, date: .now) }
            return actions.map { "\($0)" }
        }

        mutating func probe(_ names: String..., isReady: Bool = true) throws {
            for name in names { machine.probed(try machine.id(of: name), isReady: isReady) }
        }

        mutating func end(_ name: String) throws { machine.ended(try machine.id(of: name), how: "ended", at: now) }
    }

    @Test func `a service starts when its dependencies are ready, and stops before them`() throws {
        var world = World(("web", 1, ["db"]), ("db", 2, []))
        #expect(world.step() == ["start(db-1)", "start(db-2)"])
        try world.probe("db-1")
        #expect(world.step() == [])
        try world.probe("db-2")
        #expect(world.step() == ["start(web-1)"])
        world.machine.shutDown(force: false)
        #expect(world.step() == ["terminate(web-1)"])
        #expect(world.step(after: .seconds(9)) == [])
        #expect(world.step(after: .seconds(1)) == ["kill(web-1)"])
        try world.end("web-1")
        #expect(world.step() == ["terminate(db-1)", "terminate(db-2)"])
    }

    @Test func `the restart backoff doubles up to its limit, and is reset after a stable period`() throws {
        var world = World(("web", 1, []))
        world.step()
        for (lifetime, backoff) in [
            (0, 100), (0, 200), (9, 400), (0, 800), (0, 1600), (0, 3200), (0, 5000), (0, 5000), (10, 100),
        ] {
            world.step(after: .seconds(lifetime))
            try world.end("web-1")
            #expect(world.step(after: .milliseconds(backoff - 1)) == [])
            #expect(world.step(after: .milliseconds(1)) == ["start(web-1)"])
        }
    }

    @Test func `a revision that never gets ready costs one instance`() throws {
        var world = World(("web", 3, []))
        world.step()
        try world.probe("web-1", "web-2", "web-3")
        try world.machine.restart(service: "web")
        #expect(world.step() == ["terminate(web-1)"])
        try world.end("web-1")
        #expect(world.step() == ["start(web-1)"])
        #expect(world.step(after: .seconds(3600)) == [])
        try world.probe("web-1")
        #expect(world.step() == ["terminate(web-2)"])
    }

    @Test func `one failed probe does not make an instance unready`() throws {
        var world = World(("web", 1, []))
        world.step()
        for (isReady, state) in [
            (true, "ready"), (false, "ready"), (true, "ready"), (false, "ready"), (false, "unready"), (true, "ready"),
        ] {
            try world.probe("web-1", isReady: isReady)
            #expect(world.machine.view[0].instances[0].state.rawValue == state)
        }
    }

    @Test func `in any order of events no instance has two processes, all settle, and a shutdown leaves none`() throws {
        for seed in Search.seeds(40, of: 1...5000) {
            var random = SeededRandom(seed: seed)
            var machine = World(("web", 2, ["db"]), ("db", 1, [])).machine
            var processes: [(id: SupervisorMachine.ID, hasStarted: Bool, isDoomed: Bool)] = []
            for tick in 0..<300 {
                let (now, isCalm) = (MonotonicTime.zero + .seconds(tick), tick >= 100)
                if tick == 250 {
                    #expect(
                        machine.view.allSatisfy { $0.isSettled }
                            && processes.count == machine.view.map(\.replicas).reduce(0, +), "seed \(seed)")
                    machine.shutDown(force: .random(using: &random))
                }
                let name = Bool.random(using: &random) ? "web" : "db"
                switch isCalm ? -1 : Int.random(in: 0..<12, using: &random) {
                case 0: try machine.scale(name, to: .random(in: 1...4, using: &random))
                case 1: try machine.stop(name)
                case 2: try machine.start(name)
                case 3: try machine.restart(service: name)
                case 4: try? machine.restart(instance: name + "-1", force: .random(using: &random))
                case 5 where !processes.isEmpty:
                    processes[.random(in: processes.indices, using: &random)].isDoomed = true
                default: break
                }
                for action in machine.step(at: now) {
                    switch action {
                    case .start(let id):
                        #expect(!processes.contains { $0.id == id }, "seed \(seed)")
                        processes.append((id, false, false))
                    case .terminate(let id), .kill(let id):
                        processes[try #require(processes.firstIndex { $0.id == id && $0.hasStarted }, "seed \(seed)")]
                            .isDoomed = true
                    }
                }
                for index in processes.indices.reversed() where isCalm || Bool.random(using: &random) {
                    let process = processes[index]
                    processes[index].hasStarted = true
                    if process.isDoomed {
                        machine.ended(processes.remove(at: index).id, how: "ended", at: now)
                    } else if process.hasStarted {
                        machine.probed(process.id, isReady: isCalm || .random(using: &random))
                    } else {
                        machine.started(process.id, process: 1, at: now, date: .distantPast)
                    }
                }
            }
            #expect(machine.isFinished && processes.isEmpty, "seed \(seed)")
        }
    }
}
