import ApusEdge
import EdgeSimulation
import TestSupport
import Testing

struct RolloutTests {
    @Test func `a forged model is rejected by the center, and by nodes if a center serves it`() async throws {
        try await TestFleet.with { fleet in
            let (center, thief) = (try await fleet.center(), EdgeCredential.newFleet())
            let (admin, model) = (try fleet.admin(center), try SyntheticRoad.model(steps: 10))
            try await admin.publish(model)
            let node = try fleet.node(at: center)
            let car = try await fleet.device(at: node)
            try await eventually { car.status.model == 1 }

            let forger = try fleet.keys.operator.stolen(by: thief.operator)
            #expect(
                await failure { try await EdgeOperator(centers: [center], credential: forger).publish(model) }
                    == .denied)
            let rogue = try await fleet.center("rogue", credential: fleet.keys.center.stolen(by: thief.center))
            let other = try SyntheticRoad.model(steps: 20)
            for _ in 1...2 { try await EdgeOperator(centers: [rogue], credential: forger).publish(other, plan: nil) }
            try await eventually {
                try await admin.status().census.troubles == ["node: model 3 has no valid signature"]
            }
            #expect(node.status.model == 1 && car.status.model == 1)
            #expect(try await car.judge([1, 2, 3, 4, 5, 6], from: .cloud).version == 1)

            #expect(try await admin.rollBack() == "model 1 is stable again, as version 4")
            try await eventually { car.status.model == 4 && node.status.rejection == nil }
            #expect(try await admin.status().former.isEmpty)
        }
    }

    @Test func `a model whose nodes go silent is rolled back, and they drop it when they reconnect`() async throws {
        try await TestFleet.with { fleet in
            let (center, model) = (try await fleet.center(), try SyntheticRoad.model(steps: 10))
            var plan = TrialPlan()
            (plan.percent, plan.silence) = (50, .milliseconds(100))
            let names = (0..<20).map { "n\($0)" }
            let (admin, link) = (try fleet.admin(center), BadLink())
            let tester = try fleet.node(#require(names.first { plan.chooses($0, for: 2) }), at: center, over: link)
            let other = try fleet.node(#require(names.first { !plan.chooses($0, for: 2) }), at: center)
            let car = try await fleet.device(at: tester)
            for _ in 1...2 { try await admin.publish(model, plan: plan) }
            try await eventually { try await admin.status().census.models == [1: 1, 2: 1] && car.status.model == 2 }
            link.condition = .down
            try await eventually { try await admin.status().history.last?.contains("its nodes went silent") == true }
            link.condition = .up
            try await eventually { car.status.model == 1 && other.status.model == 1 }
        }
    }
}
