import ApusHealing
import ApusPrimitives
import HealingModel
import TestSupport
import Testing

/// Tests when slowness is attributed to a single instance, with the real detectors.
struct OutlierTests {
    private let payment1: Place = Place("payment", "payment-1")

    private func slowSpan(at place: Place, time: Int64) -> SpanClue {
        var clue = SpanClue(at: place, text: "Charge took 400 ms", traceID: "ab")
        clue.slowAt = time
        return clue
    }

    /// Adds a network delay. Only callers measure it, and their balancers send a tenth of the calls to those instances.
    private func delay(_ places: [Place], since start: Int64, in view: inout SystemView) {
        for (index, calls) in view.calls.enumerated() where calls.peer == "payment" {
            view.calls[index].slow = (calls.count / 10).rounded(.up)
            view.calls[index].seconds += 0.04 * calls.count
        }
        for time in stride(from: max(start, view.time - 7_000), through: view.time, by: 1_000) {
            view.clues += places.map { slowSpan(at: $0, time: time) }
        }
    }

    @Test func `a delay that hardly moves the mean is seen, and its instance is drained`() {
        var bench = HealerBench.withDetectors()
        let start: Int64 = bench.system.time
        bench.run(seconds: 12) { delay([payment1], since: start, in: &$0) }
        #expect(bench.steps == [.route(payment1, isOn: false)])
    }

    @Test func `a delay to the instances of one zone fails the zone over`() {
        var bench = HealerBench.withDetectors()
        bench.system.apply(.scale(service: "payment", from: 2, to: 4))
        bench.run(seconds: 5)
        let (start, west): (Int64, [Place]) = (bench.system.time, [payment1, Place("payment", "payment-3")])
        bench.run(seconds: 12) { view in
            delay(west, since: start, in: &view)
            for (index, instance) in view.instances.enumerated() {
                view.instances[index].zone = west.contains(instance.place) ? "west" : "east"
            }
        }
        #expect(bench.steps == west.map { .route($0, isOn: false) })
    }

    @Test func `the spans of one stall do not single out an instance`() {
        var system = ModelSystem(seed: 1)
        var view: SystemView = system.look()
        view.clues = Array(repeating: slowSpan(at: payment1, time: view.time), count: 20)
        let symptoms: [Symptom] = (1...2).map {
            Symptom(.latency, at: Place("order", "order-\($0)"), peer: "payment", since: 0)
        }
        #expect(Diagnosis(symptoms, in: view).causes.first?.description == "the service payment")
    }

    @Test func `the spans of a stall do not hide an instance that uses more CPU`() {
        var system = ModelSystem(seed: 1)
        var view: SystemView = system.look()
        view.clues = Array(repeating: slowSpan(at: Place("payment", "payment-2"), time: view.time), count: 4)
        let causes: [Cause] = Diagnosis([Symptom(.cpu, at: payment1, since: 0)], in: view).causes
        #expect(causes.first?.description == "the instance payment-1")
    }

    @Test(arguments: Search.seeds(2, of: 1...200))
    func `no instance is acted on when a busy host slows all instances of a service unevenly`(seed: UInt64) {
        var bench = HealerBench.withDetectors(seed: seed)
        var random = SeededRandom(seed: seed)
        bench.run(seconds: 30) { view in
            for (index, calls) in view.calls.enumerated() where calls.place.service == "user" {
                // Only the first is slow in every sample, so only its detector fires.
                let isSlow: Bool = calls.place.instance == "user-1" || view.time / 1_000 % 3 == 0
                view.calls[index].seconds += isSlow ? calls.count * Double.random(in: 0.3...0.5, using: &random) : 0
            }
            for (index, instance) in view.instances.enumerated() { view.instances[index].zone = "\(instance.place)" }
        }
        #expect(bench.story.contains(.seen) && bench.steps.isEmpty)
    }
}
