import ApusHealing
import HealingModel
import Testing

struct HealingMachineTests {
    private let cart1 = Place("cart", "cart-1")
    private let cart2 = Place("cart", "cart-2")

    @Test func `a bad setting is seen, named, rolled back and checked, in this order`() {
        var ward = Ward()
        ward.breakSetting(of: "payment")
        ward.run(seconds: 20)
        #expect(ward.story == [.seen, .cause, .acted, .helped, .ended])
        #expect(ward.steps == [.rollBack("payment")])
    }

    @Test func `a healer that starts after the clock was set back takes over, and undoes in time`() {
        var ward = Ward()
        ward.system.faults = [.slow(cart1)]
        while ward.steps.isEmpty { ward.run(seconds: 1) }
        ward.system.faults = []
        ward.machine = HealingMachine(name: "b", level: .act, playbooks: Playbook.standard, ledger: ward.machine.ledger)
        ward.run(seconds: 600) { $0.time -= 7_200_000 }
        #expect(ward.steps.contains(.route(cart1, isOn: true)))
    }

    @Test func `a setting whose rollback does not help is put in force again`() {
        var ward = Ward()
        ward.system.settings["payment"] = ward.system.time
        ward.system.faults = [.broken("payment")]
        ward.run(seconds: 90)
        #expect(ward.story.prefix(5) == [.seen, .cause, .acted, .failed, .undone])
        #expect(ward.steps == [.rollBack("payment"), .reapply("payment")])
    }

    @Test func `a rollback that ends the failures stays, though the service is still slow`() {
        var ward = Ward()
        ward.breakSetting(of: "cart")
        ward.system.faults.formUnion([.slow(cart1), .slow(cart2)])
        ward.run(seconds: 60)
        #expect(ward.steps == [.rollBack("cart")] && ward.said("cart no longer fails"))
    }

    @Test func `a bad setting during another remedy's trial does not wait for its end`() {
        var ward = Ward()
        ward.system.faults = [.slow(cart1)]
        while ward.steps.isEmpty { ward.run(seconds: 1) }
        ward.system.faults = [.slow(cart2)]
        ward.run(seconds: 1)
        ward.breakSetting(of: "cart")
        ward.run(seconds: 3)
        ward.system.faults.remove(.slow(cart2))
        ward.run(seconds: 12)
        #expect(ward.steps == [.route(cart1, isOn: false), .route(cart1, isOn: true), .rollBack("cart")])
    }

    @Test func `used up connections are scaled for, and the instances go when their time is over`() {
        var ward = Ward()
        ward.system.faults = [.saturated("cart")]
        ward.run(seconds: 20)
        #expect(ward.story == [.seen, .cause, .acted, .helped, .ended] && ward.system.instances(of: "cart").count == 4)
        ward.system.faults = []
        ward.system.callsPerSecond = 1
        ward.run(seconds: 1_800)
        #expect(ward.system.instances(of: "cart").count == 2)
    }

    @Test func `a paused instance is drained, and restarted only when the drain's time is over`() {
        var ward = Ward()
        ward.system.faults = [.paused(cart1)]
        ward.run(seconds: 300)
        #expect(ward.steps == [.route(cart1, isOn: false)] && ward.said("cart-1 is still unhealthy, and stays drained"))
        ward.run(seconds: 30)
        #expect(ward.steps.prefix(2) == [.route(cart1, isOn: false), .restart(instance: "cart-1", force: true)])
        #expect(ward.system.faults.isEmpty && ward.story.contains(.ended))
    }

    @Test func `a drained instance that is still ill neither hides another fault nor spoils its check`() {
        var ward = Ward()
        ward.system.faults = [.cutOff(cart1)]
        ward.run(seconds: 20)
        ward.breakSetting(of: "cart")
        ward.run(seconds: 60)
        #expect(ward.steps == [.route(cart1, isOn: false), .rollBack("cart")] && !ward.story.contains(.failed))
    }

    @Test func `an instance that registers anew with its fault is drained again`() {
        var ward = Ward(playbooks: [Playbook("drain", .drain)])
        ward.system.faults = [.cutOff(cart1)]
        ward.run(seconds: 20)
        ward.system.instances = ward.system.instances.map { instance in
            var instance = instance
            instance.isRouted = true
            return instance
        }
        ward.run(seconds: 20)
        #expect(ward.steps == [false, true, false].map { .route(cart1, isOn: $0) })
    }

    @Test func `trouble that has ended is not acted on, though its symptoms linger`() {
        var ward = Ward.withDetectors()
        ward.system.faults = [.slow(cart1)]
        while ward.story.isEmpty { ward.run(seconds: 1) }
        ward.system.faults = []
        ward.run(seconds: 10)
        #expect(ward.story == [.seen, .ended] && ward.steps.isEmpty)
    }

    @Test func `a remedy has helped after three good samples, before the symptoms are gone`() {
        var ward = Ward.withDetectors()
        ward.breakSetting(of: "payment")
        while ward.steps.isEmpty { ward.run(seconds: 1) }
        ward.run(seconds: 3)
        #expect(ward.story == [.seen, .cause, .acted, .helped])
    }

    @Test func `an instance whose slow disk keeps the other waiting is named and drained`() {
        var ward = Ward()
        ward.system.faults = [.slowDisk(cart2)]
        ward.run(seconds: 20)
        #expect(ward.story == [.seen, .cause, .acted, .helped, .ended] && ward.steps == [.route(cart2, isOn: false)])
        #expect(ward.said("the instance cart-2: its disk is slow: it made 6 of the 6 slow commits"))
    }

    @Test func `a timeline that is behind holds a remedy back, but not its check`() {
        var ward = Ward()
        ward.breakSetting(of: "payment")
        ward.run(seconds: 20) { ($0.changes, $0.changesAsOf) = ([], 0) }
        #expect(ward.story == [.seen, .held] && ward.said("the change timeline is unavailable"))
        while ward.steps.isEmpty { ward.run(seconds: 1) { $0.changesAsOf -= 4_000 } }
        ward.run(seconds: 5) { $0.changesAsOf = 0 }
        #expect(ward.steps == [.rollBack("payment")] && ward.story.contains(.helped))
    }

    @Test func `a recovery that is first seen after the end of the check is not taken for a loss of calls`() {
        var ward = Ward()
        ward.system.faults = [.saturated("cart")]
        while ward.steps.isEmpty { ward.run(seconds: 1) }
        ward.run(seconds: 1)
        for _ in 0..<40 { _ = ward.system.look() }
        ward.run(seconds: 3) { $0.calls = [] }
        ward.run(seconds: 3)
        #expect(ward.steps.count == 1 && ward.story.contains(.helped))
    }

    @Test func `trouble that returns after a drain is met by a restart`() {
        var ward = Ward()
        ward.system.faults = [.wedged(cart1)]
        ward.run(seconds: 340)
        #expect(
            ward.steps == [
                .route(cart1, isOn: false), .route(cart1, isOn: true), .restart(instance: "cart-1", force: false),
            ])
    }

    @Test func `a drained instance is put back when the other one fails`() {
        var ward = Ward(playbooks: [Playbook("drain", .drain)])
        ward.system.faults = [.slow(cart1)]
        ward.run(seconds: 20)
        ward.system.faults.insert(.paused(cart2))
        ward.run(seconds: 20)
        #expect(ward.steps == [.route(cart1, isOn: false), .route(cart1, isOn: true)])
    }

    @Test func `ejecting starts another instance, and failing over empties a zone`() {
        var ward = Ward(playbooks: [Playbook("eject", .eject)])
        ward.system.faults = [.slow(cart1)]
        ward.run(seconds: 20)
        #expect(
            ward.steps == [.route(cart1, isOn: false), .scale(service: "cart", from: 2, to: 3)]
                && ward.story.contains(.helped))

        ward = Ward(playbooks: [Playbook("away", .failOver)])
        ward.system.apply(.scale(service: "cart", from: 2, to: 4))
        ward.run(seconds: 5)
        ward.system.faults = [.slow(cart1), .slow(cart2)]
        ward.run(seconds: 20) { view in
            for index in view.instances.indices {
                view.instances[index].zone = [cart1, cart2].contains(view.instances[index].place) ? "west" : "east"
            }
        }
        #expect(
            ward.steps == [.route(cart1, isOn: false), .route(cart2, isOn: false)] && ward.said("from the zone west"))
    }

    @Test func `shedding sets the ill service's setting, and resets it if that does not help`() {
        var ward = Ward(playbooks: [Playbook("shed", .shed(setting: "limits/${service}", value: "8"))])
        ward.system.faults = [.saturated("cart")]
        ward.run(seconds: 60)
        #expect(ward.steps == [.set("limits/cart", to: "8"), .reset("limits/cart", from: "8")])
    }

    @Test func `telling and a dry run change nothing`() {
        var dry = Playbook("dry", .rollBack)
        dry.isDryRun = true
        for var ward in [Ward(.tell), Ward(playbooks: [dry])] {
            ward.breakSetting(of: "payment")
            ward.run(seconds: 60)
            #expect(ward.story == [.seen, .cause, .would] && ward.steps.isEmpty)
        }
    }

    @Test(arguments: [true, false]) func `at the level ask it waits for an answer, which counts once`(approves: Bool)
        throws
    {
        var ward = Ward(.ask)
        ward.breakSetting(of: "payment")
        ward.run(seconds: 60)
        let id = try #require(ward.question?.id)
        #expect(ward.steps.isEmpty)
        let answers = [id + 1, id, id].map {
            ward.machine.ledger.answer($0, approves: approves, by: "ada", at: ward.system.time)
        }
        #expect(answers == [false, true, false])
        ward.run(seconds: 20)
        #expect(
            ward.story.dropFirst(2) == (approves ? [.asked, .approved, .acted, .helped, .ended] : [.asked, .refused]))
    }

    @Test func `an approval is void when the trouble is over`() throws {
        var ward = Ward(.ask)
        ward.breakSetting(of: "payment")
        ward.run(seconds: 10)
        _ = ward.machine.ledger.answer(try #require(ward.question?.id), approves: true, by: "ada", at: ward.system.time)
        ward.system.faults = []
        ward.run(seconds: 20)
        #expect(ward.steps.isEmpty && ward.story.last == .ended)
    }

    @Test func `it does nothing while it is blind, or everything is ill`() {
        let blindfolds: [(inout SystemView) -> Void] = [
            { $0.blindness = "no registry" },
            { for index in $0.instances.indices { $0.instances[index].isSilent = true } },
        ]
        for blindfold in blindfolds {
            var ward = Ward()
            ward.breakSetting(of: "payment")
            ward.run(seconds: 60, blindfold)
            #expect(ward.steps.isEmpty && ward.said("remediation is suspended"))
        }
        var ward = Ward()
        ward.system.faults = Set(ModelSystem.services.map { .saturated($0) })
        ward.run(seconds: 60)
        #expect(ward.steps.isEmpty && ward.said("most services are unhealthy"))
    }

    @Test func `a used up budget is told, and an undoing that keeps failing is left to people`() {
        var ward = Ward()
        for _ in 0..<4 {
            ward.breakSetting(of: "payment")
            ward.run(seconds: 20)
        }
        #expect(ward.steps.count == 3 && ward.said("its budget of 3 in 3600 s is exhausted"))

        ward = Ward()
        ward.breakSetting(of: "payment")
        ward.run(seconds: 60, failure: "no store")
        #expect(
            ward.steps.count == 1 + HealingMachine.maximumUndoings && ward.said("which needs manual action: no store"))
    }

    @Test func `a service that has lost its calls has not been helped`() {
        var ward = Ward()
        ward.breakSetting(of: "payment")
        while ward.steps.isEmpty { ward.run(seconds: 1) }
        ward.run(seconds: 40) { $0.calls = [] }
        #expect(ward.said("payment no longer receives calls") && ward.steps.last == .reapply("payment"))
    }

    @Test func `a story is bounded, and keeps its beginning`() {
        var ward = Ward()
        ward.run(seconds: 2 * Incident.maximumEvents) { $0.blindness = "reason \($0.time)" }
        #expect(ward.story.count == Incident.maximumEvents && ward.story.first == .seen)
    }
}
