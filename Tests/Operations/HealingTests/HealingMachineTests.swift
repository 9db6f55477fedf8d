import ApusHealing
import HealingModel
import Testing

struct HealingMachineTests {
    private let cart1 = Place("cart", "cart-1")
    private let cart2 = Place("cart", "cart-2")

    @Test func `a bad setting is detected, diagnosed, rolled back and verified, in this order`() {
        var bench = HealerBench()
        bench.breakSetting(of: "payment")
        bench.run(seconds: 20)
        #expect(bench.story == [.seen, .cause, .acted, .helped, .ended])
        #expect(bench.steps == [.rollBack("payment")])
    }

    @Test func `a healer that starts after the clock was set back takes over, and undoes in time`() {
        var bench = HealerBench()
        bench.system.faults = [.slow(cart1)]
        while bench.steps.isEmpty { bench.run(seconds: 1) }
        bench.system.faults = []
        bench.machine = HealingMachine(
            name: "b", level: .act, playbooks: Playbook.standard, ledger: bench.machine.ledger)
        bench.run(seconds: 600) { $0.time -= 7_200_000 }
        #expect(bench.steps.contains(.route(cart1, isOn: true)))
    }

    @Test func `a setting whose rollback does not help is reapplied`() {
        var bench = HealerBench()
        bench.system.settings["payment"] = bench.system.time
        bench.system.faults = [.broken("payment")]
        bench.run(seconds: 90)
        #expect(bench.story.prefix(5) == [.seen, .cause, .acted, .failed, .undone])
        #expect(bench.steps == [.rollBack("payment"), .reapply("payment")])
    }

    @Test func `a rollback that ends the failures stays, though the service is still slow`() {
        var bench = HealerBench()
        bench.breakSetting(of: "cart")
        bench.system.faults.formUnion([.slow(cart1), .slow(cart2)])
        bench.run(seconds: 60)
        #expect(bench.steps == [.rollBack("cart")] && bench.said("cart no longer fails"))
    }

    @Test func `a bad setting is rolled back without waiting for another remediation's verification`() {
        var bench = HealerBench()
        bench.system.faults = [.slow(cart1)]
        while bench.steps.isEmpty { bench.run(seconds: 1) }
        bench.system.faults = [.slow(cart2)]
        bench.run(seconds: 1)
        bench.breakSetting(of: "cart")
        bench.run(seconds: 3)
        bench.system.faults.remove(.slow(cart2))
        bench.run(seconds: 12)
        #expect(bench.steps == [.route(cart1, isOn: false), .route(cart1, isOn: true), .rollBack("cart")])
    }

    @Test func `exhausted connections cause a scale-up, which is reverted when it expires`() {
        var bench = HealerBench()
        bench.system.faults = [.saturated("cart")]
        bench.run(seconds: 20)
        #expect(
            bench.story == [.seen, .cause, .acted, .helped, .ended] && bench.system.instances(of: "cart").count == 4)
        bench.system.faults = []
        bench.system.callsPerSecond = 1
        bench.run(seconds: 1_800)
        #expect(bench.system.instances(of: "cart").count == 2)
    }

    @Test func `a paused instance is drained, and restarted only when the drain expires`() {
        var bench = HealerBench()
        bench.system.faults = [.paused(cart1)]
        bench.run(seconds: 300)
        #expect(
            bench.steps == [.route(cart1, isOn: false)] && bench.said("cart-1 is still unhealthy, and stays drained"))
        bench.run(seconds: 30)
        #expect(bench.steps.prefix(2) == [.route(cart1, isOn: false), .restart(instance: "cart-1", force: true)])
        #expect(bench.system.faults.isEmpty && bench.story.contains(.ended))
    }

    @Test func `an unhealthy drained instance neither hides another fault nor fails its verification`() {
        var bench = HealerBench()
        bench.system.faults = [.cutOff(cart1)]
        bench.run(seconds: 20)
        bench.breakSetting(of: "cart")
        bench.run(seconds: 60)
        #expect(bench.steps == [.route(cart1, isOn: false), .rollBack("cart")] && !bench.story.contains(.failed))
    }

    @Test func `an instance that registers anew with its fault is drained again`() {
        var bench = HealerBench(playbooks: [Playbook("drain", .drain)])
        bench.system.faults = [.cutOff(cart1)]
        bench.run(seconds: 20)
        bench.system.instances = bench.system.instances.map { instance in
            var instance = instance
            instance.isRouted = true
            return instance
        }
        bench.run(seconds: 20)
        #expect(bench.steps == [false, true, false].map { .route(cart1, isOn: $0) })
    }

    @Test func `a fault that has ended is not acted on, although its symptoms linger`() {
        var bench = HealerBench.withDetectors()
        bench.system.faults = [.slow(cart1)]
        while bench.story.isEmpty { bench.run(seconds: 1) }
        bench.system.faults = []
        bench.run(seconds: 10)
        #expect(bench.story == [.seen, .ended] && bench.steps.isEmpty)
    }

    @Test func `a remediation is verified after three good samples, before the symptoms are gone`() {
        var bench = HealerBench.withDetectors()
        bench.breakSetting(of: "payment")
        while bench.steps.isEmpty { bench.run(seconds: 1) }
        bench.run(seconds: 3)
        #expect(bench.story == [.seen, .cause, .acted, .helped])
    }

    @Test func `an instance whose slow disk keeps the other waiting is named and drained`() {
        var bench = HealerBench()
        bench.system.faults = [.slowDisk(cart2)]
        bench.run(seconds: 20)
        #expect(bench.story == [.seen, .cause, .acted, .helped, .ended] && bench.steps == [.route(cart2, isOn: false)])
        #expect(bench.said("the instance cart-2: its disk is slow: it made 6 of the 6 slow commits"))
    }

    @Test func `a lagging timeline delays a remediation, but not its verification`() {
        var bench = HealerBench()
        bench.breakSetting(of: "payment")
        bench.run(seconds: 20) { ($0.changes, $0.changesAsOf) = ([], 0) }
        #expect(bench.story == [.seen, .held] && bench.said("the change timeline is unavailable"))
        while bench.steps.isEmpty { bench.run(seconds: 1) { $0.changesAsOf -= 4_000 } }
        bench.run(seconds: 5) { $0.changesAsOf = 0 }
        #expect(bench.steps == [.rollBack("payment")] && bench.story.contains(.helped))
    }

    @Test func `a recovery that is first seen after the deadline is not mistaken for lost traffic`() {
        var bench = HealerBench()
        bench.system.faults = [.saturated("cart")]
        while bench.steps.isEmpty { bench.run(seconds: 1) }
        bench.run(seconds: 1)
        for _ in 0..<40 { _ = bench.system.look() }
        bench.run(seconds: 3) { $0.calls = [] }
        bench.run(seconds: 3)
        #expect(bench.steps.count == 1 && bench.story.contains(.helped))
    }

    @Test func `a fault that returns after a drain leads to a restart`() {
        var bench = HealerBench()
        bench.system.faults = [.wedged(cart1)]
        bench.run(seconds: 340)
        #expect(
            bench.steps == [
                .route(cart1, isOn: false), .route(cart1, isOn: true), .restart(instance: "cart-1", force: false),
            ])
    }

    @Test func `a drained instance is put back when the other one fails`() {
        var bench = HealerBench(playbooks: [Playbook("drain", .drain)])
        bench.system.faults = [.slow(cart1)]
        bench.run(seconds: 20)
        bench.system.faults.insert(.paused(cart2))
        bench.run(seconds: 20)
        #expect(bench.steps == [.route(cart1, isOn: false), .route(cart1, isOn: true)])
    }

    @Test func `ejecting starts another instance, and failing over empties a zone`() {
        var bench = HealerBench(playbooks: [Playbook("eject", .eject)])
        bench.system.faults = [.slow(cart1)]
        bench.run(seconds: 20)
        #expect(
            bench.steps == [.route(cart1, isOn: false), .scale(service: "cart", from: 2, to: 3)]
                && bench.story.contains(.helped))

        bench = HealerBench(playbooks: [Playbook("away", .failOver)])
        bench.system.apply(.scale(service: "cart", from: 2, to: 4))
        bench.run(seconds: 5)
        bench.system.faults = [.slow(cart1), .slow(cart2)]
        bench.run(seconds: 20) { view in
            for index in view.instances.indices {
                view.instances[index].zone = [cart1, cart2].contains(view.instances[index].place) ? "west" : "east"
            }
        }
        #expect(
            bench.steps == [.route(cart1, isOn: false), .route(cart2, isOn: false)] && bench.said("from the zone west"))
    }

    @Test func `shedding sets the unhealthy service's setting, and resets it if that does not help`() {
        var bench = HealerBench(playbooks: [Playbook("shed", .shed(setting: "limits/${service}", value: "8"))])
        bench.system.faults = [.saturated("cart")]
        bench.run(seconds: 60)
        #expect(bench.steps == [.set("limits/cart", to: "8"), .reset("limits/cart", from: "8")])
    }

    @Test func `the notify-only level and a dry run change nothing`() {
        var dry = Playbook("dry", .rollBack)
        dry.isDryRun = true
        for var bench in [HealerBench(.tell), HealerBench(playbooks: [dry])] {
            bench.breakSetting(of: "payment")
            bench.run(seconds: 60)
            #expect(bench.story == [.seen, .cause, .would] && bench.steps.isEmpty)
        }
    }

    @Test(arguments: [true, false]) func `at the level ask it waits for a decision, which counts once`(approves: Bool)
        throws
    {
        var bench = HealerBench(.ask)
        bench.breakSetting(of: "payment")
        bench.run(seconds: 60)
        let id = try #require(bench.question?.id)
        #expect(bench.steps.isEmpty)
        let answers = [id + 1, id, id].map {
            bench.machine.ledger.answer($0, approves: approves, by: "ada", at: bench.system.time)
        }
        #expect(answers == [false, true, false])
        bench.run(seconds: 20)
        #expect(
            bench.story.dropFirst(2) == (approves ? [.asked, .approved, .acted, .helped, .ended] : [.asked, .refused]))
    }

    @Test func `an approval is void when the incident is over`() throws {
        var bench = HealerBench(.ask)
        bench.breakSetting(of: "payment")
        bench.run(seconds: 10)
        _ = bench.machine.ledger.answer(
            try #require(bench.question?.id), approves: true, by: "ada", at: bench.system.time)
        bench.system.faults = []
        bench.run(seconds: 20)
        #expect(bench.steps.isEmpty && bench.story.last == .ended)
    }

    @Test func `the healer does nothing while its view is unreliable, or most services are unhealthy`() {
        let blindfolds: [(inout SystemView) -> Void] = [
            { $0.blindness = "no registry" },
            { for index in $0.instances.indices { $0.instances[index].isSilent = true } },
        ]
        for blindfold in blindfolds {
            var bench = HealerBench()
            bench.breakSetting(of: "payment")
            bench.run(seconds: 60, blindfold)
            #expect(bench.steps.isEmpty && bench.said("remediation is suspended"))
        }
        var bench = HealerBench()
        bench.system.faults = Set(ModelSystem.services.map { .saturated($0) })
        bench.run(seconds: 60)
        #expect(bench.steps.isEmpty && bench.said("most services are unhealthy"))
    }

    @Test func `an exhausted budget is reported, and a revert that keeps failing is left to an operator`() {
        var bench = HealerBench()
        for _ in 0..<4 {
            bench.breakSetting(of: "payment")
            bench.run(seconds: 20)
        }
        #expect(bench.steps.count == 3 && bench.said("its budget of 3 in 3600 s is exhausted"))

        bench = HealerBench()
        bench.breakSetting(of: "payment")
        bench.run(seconds: 60, failure: "no store")
        #expect(
            bench.steps.count == 1 + HealingMachine.maximumUndoings && bench.said("which needs manual action: no store")
        )
    }

    @Test func `a service that has lost its calls has not been helped`() {
        var bench = HealerBench()
        bench.breakSetting(of: "payment")
        while bench.steps.isEmpty { bench.run(seconds: 1) }
        bench.run(seconds: 40) { $0.calls = [] }
        #expect(bench.said("payment no longer receives calls") && bench.steps.last == .reapply("payment"))
    }

    @Test func `an incident's timeline is bounded, and keeps its beginning`() {
        var bench = HealerBench()
        bench.run(seconds: 2 * Incident.maximumEvents) { $0.blindness = "reason \($0.time)" }
        #expect(bench.story.count == Incident.maximumEvents && bench.story.first == .seen)
    }
}
