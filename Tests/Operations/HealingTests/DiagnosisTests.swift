import ApusHealing
import HealingModel
import TestSupport
import Testing

struct DiagnosisTests {
    private let order1 = Place("order", "order-1")
    private let order2 = Place("order", "order-2")
    private let payment1 = Place("payment", "payment-1")

    private func causes(_ symptoms: [Symptom], _ change: (inout SystemView) -> Void = { _ in }) -> [String] {
        var system = ModelSystem(seed: 1)
        var view = system.look()
        change(&view)
        return Diagnosis(symptoms, in: view).causes.map(\.description)
    }

    private var callerSymptoms: [Symptom] {
        [order1, order2].flatMap {
            [Symptom(.errors, at: $0, peer: "payment", since: 0), Symptom(.errors, at: $0, since: 0)]
        }
    }

    @Test func `the cause is the deepest unhealthy service, not its affected callers`() {
        #expect(causes(callerSymptoms) == ["the service payment"])
    }

    @Test func `spans single out an instance that has no symptom itself`() {
        let clue = SpanClue(at: payment1, text: "Payment.Charge failed", traceID: "ab")
        #expect(
            causes(callerSymptoms) { $0.clues = [clue, clue, clue] } == [
                "the instance payment-1", "the service payment",
            ])
        #expect(causes(callerSymptoms) { $0.clues = [clue] }.first == "the service payment")
    }

    @Test func `a symptom that only one caller sees is blamed on that caller`() {
        #expect(causes([Symptom(.latency, at: order1, peer: "payment", since: 0)]).first == "the instance order-1")
        let clue = SpanClue(at: payment1, text: "Payment.Charge took 900 ms", traceID: "ab")
        let narrow = causes([Symptom(.latency, at: order1, peer: "payment", since: 0)]) {
            $0.clues = [clue, clue, clue]
        }
        #expect(narrow.first == "the instance payment-1")
    }

    @Test func `a change ranks first if it concerns the service and came shortly before`() {
        func ranked(_ kind: Cause.Kind, _ subject: String, at time: Int64) -> [String] {
            causes(callerSymptoms) { $0.changes = [Change(kind, of: subject, by: "ada", at: time)] }
        }
        #expect(ranked(.setting, "resilience/payment-host", at: -3_000).first == "the setting resilience/payment-host")
        #expect(ranked(.deploy, "payment", at: -3_000).first == "the deploy payment")
        #expect(ranked(.route, "gateway/routes.yaml", at: -3_000).first == "the route gateway/routes.yaml")
        #expect(
            ranked(.setting, "prepayments/limit", at: -3_000) == [
                "the service payment", "the setting prepayments/limit",
            ])
        #expect(
            ranked(.setting, "payment/limit", at: -300_000) == ["the service payment", "the setting payment/limit"])
        #expect(ranked(.setting, "payment/limit", at: 5_000) == ["the service payment"])
    }

    @Test func `a setting does not explain what only one instance has`() {
        let found = causes(callerSymptoms + [Symptom(.errors, at: payment1, since: 0)]) {
            $0.changes = [Change(.setting, of: "payment/limit", by: "ada", at: 0)]
        }
        #expect(found.first == "the instance payment-1")
    }

    @Test func `slow commits name an instance only if they are recent, and stand out from the stalls of the host`() {
        let payment2 = Place("payment", "payment-2")
        let symptoms: [Symptom] = [payment1, payment2].map { Symptom(.latency, at: $0, since: 0) }
        func first(_ count: Int, beside others: [Place] = [], age: Int64 = 0) -> String? {
            causes(symptoms) { view in
                let end: Int64 = (view.time - age) * 1_000_000
                view.transactions = (others + Array(repeating: payment2, count: count)).map { .init(at: $0, end: end) }
            }.first
        }
        let named: [String?] = [first(5), first(8, beside: [payment1]), first(5, beside: [order1, order1, order1])]
        #expect(named.allSatisfy { $0 == "the instance payment-2" })
        let unnamed: [String?] = [
            first(4), first(7, beside: [payment1]), first(7, beside: [order1, order2]), first(9, age: 6_000),
        ]
        #expect(unnamed.allSatisfy { $0 == "the service payment" })
    }

    @Test func `services that call each other in a cycle still get a cause`() {
        let ring =
            callerSymptoms
            + [payment1, Place("payment", "payment-2")].map { Symptom(.errors, at: $0, peer: "order", since: 0) }
        #expect(causes(ring).count >= 2)
    }

    @Test(arguments: Search.seeds(4, of: 1...200))
    func `the detectors see a fault in noisy metrics within seconds, and it is the first cause`(seed: UInt64) {
        var (system, judge) = (ModelSystem(seed: seed), SymptomJudge())
        for _ in 0..<15 { _ = judge.judge(system.look()) }
        let service = ModelSystem.services[Int(seed / 4 % 5)]
        let place = Place(service, "\(service)-2")
        let (fault, cause): (ModelSystem.Fault, String) = [
            (.wedged(place), "the instance \(place)"), (.slow(place), "the instance \(place)"),
            (.saturated(service), "the service \(service)"), (.setting(service), "the setting \(service)/limit"),
        ][Int(seed % 4)]
        system.faults = [fault]
        if case .setting = fault { system.settings[service] = system.time }
        for _ in 0..<6 { _ = judge.judge(system.look()) }
        let view = system.look()
        #expect(Diagnosis(judge.judge(view), in: view).causes.first?.description == cause)
    }

    @Test func `a quiet system is left alone`() {
        #expect(QuietRun(seconds: Search.count(90, of: 3_600), seed: 1).actions == 0)
    }
}
