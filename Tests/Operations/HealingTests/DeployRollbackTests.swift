import ApusHealing
import HealingModel
import Testing

struct DeployRollbackTests {
    private let cart1: Place = Place("cart", "cart-1")

    /// Presents the model's setting of a service as a deploy.
    private func asDeploy(_ view: inout SystemView) {
        view.changes = view.changes.map { Change(.deploy, of: "cart", by: "ada", at: $0.time, handle: $0.handle) }
    }

    @Test(arguments: HealingLevel.allCases) func `a bad deploy is rolled back only at the level act`(
        level: HealingLevel
    ) {
        var bench = HealerBench(level)
        bench.breakSetting(of: "cart")
        bench.run(seconds: 20, asDeploy)
        #expect(bench.said("roll back the deploy of cart"))
        #expect(bench.steps == (level == .act ? [.rollBack("cart")] : []))
        #expect(bench.story.contains(.helped) == (level == .act))
    }

    @Test func `the verification waits for the rollout, and a rollback that does not help is reverted`() {
        var bench = HealerBench()
        bench.breakSetting(of: "cart")
        bench.system.faults = [.broken("cart")]
        while bench.steps.isEmpty { bench.run(seconds: 1, asDeploy) }
        bench.run(seconds: 120) { view in
            for index in view.instances.indices { view.instances[index].isOutdated = true }
        }
        #expect(bench.story.last == .acted)
        bench.run(seconds: 40)
        #expect(bench.steps == [.rollBack("cart"), .reapply("cart")])
    }

    @Test func `a deploy is not blamed for an instance that it has not reached`() {
        var bench = HealerBench()
        bench.system.settings["cart"] = bench.system.time
        bench.system.faults = [.wedged(cart1)]
        bench.run(seconds: 10) { view in
            asDeploy(&view)
            for (index, instance) in view.instances.enumerated() {
                view.instances[index].isOutdated = instance.place == cart1
            }
        }
        #expect(bench.steps == [.route(cart1, isOn: false)])
    }

    @Test func `a cold start is not rolled back`() {
        var bench = HealerBench()
        bench.system.settings["cart"] = bench.system.time
        bench.system.faults = [.slow(cart1)]
        bench.run(seconds: 8, asDeploy)
        bench.system.faults = []
        bench.run(seconds: 10, asDeploy)
        #expect(bench.steps.isEmpty && bench.story.last == .ended)
    }

    @Test func `the obstacle to a rollback is reported`() {
        var bench = HealerBench()
        bench.breakSetting(of: "cart")
        bench.run(seconds: 10) { view in
            asDeploy(&view)
            view.changes[0].handle = nil
            view.changes[0].obstacle = "the breaking migration main/2"
        }
        #expect(bench.steps.isEmpty && bench.said("the breaking migration main/2"))
    }

    @Test func `a deploy without an earlier revision is reported`() {
        var bench = HealerBench()
        bench.breakSetting(of: "cart")
        bench.run(seconds: 10) { view in
            asDeploy(&view)
            view.changes[0].handle = nil
        }
        #expect(bench.steps.isEmpty && bench.said("no earlier revision of cart"))
    }
}
