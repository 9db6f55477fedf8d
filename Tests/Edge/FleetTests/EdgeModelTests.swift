import ApusFleet
import ApusPrimitives
import EdgeSimulation
import TestSupport
import Testing

struct EdgeModelTests {
    private var unseen: [EdgeSample] {
        var road = SyntheticRoad(seed: 99)
        return road.samples(1_000)
    }

    @Test func `a quantized model learns the road data, and further training gives a short delta`() throws {
        let first = try SyntheticRoad.model(steps: 6_000)
        let second = try SyntheticRoad.model(steps: 3_000, from: first)
        #expect(Double(unseen.count(where: \.isAlarm)) > 250)
        #expect(first.errorRate(on: unseen) < 0.1)
        #expect(second.errorRate(on: unseen) < 0.1)
        #expect(try #require(ByteDifference.from(first.bytes, to: second.bytes)).count < second.bytes.count * 6 / 10)
        #expect(try EdgeModel(bytes: second.bytes) == second)
        #expect(try SyntheticRoad.model(steps: 100) == SyntheticRoad.model(steps: 100))
    }

    @Test(arguments: Search.seeds(3, of: 1...200))
    func `a delta restores the new bytes, and a random delta is harmless`(seed: UInt64) {
        var random = SeededRandom(seed: seed)
        for _ in 0..<50 {
            let old = (0..<Int.random(in: 20...60, using: &random)).map { _ in UInt8.random(in: 0...255, using: &random)
            }
            let new = old.map { random.next() % 6 == 0 ? UInt8.random(in: 0...255, using: &random) : $0 }
            if let difference = ByteDifference.from(old, to: new) {
                #expect(ByteDifference.apply(difference, to: old) == new)
                #expect(ByteDifference.apply(difference.dropLast(), to: old) == nil)
            }
            _ = ByteDifference.apply(new, to: old)
        }
        let far = [128] + [UInt8](repeating: 0, count: 9)
        #expect(
            ByteDifference.from(far.map { _ in 0 }, to: far).flatMap {
                ByteDifference.apply($0, to: far.map { _ in 0 })
            } == far)
    }

    @Test func `a damaged file is rejected or still gives finite scores`() throws {
        let bytes = try SyntheticRoad.model(steps: 10).bytes
        for place in bytes.indices {
            #expect(throws: EdgeError.self) { try EdgeModel(bytes: Array(bytes[..<place])) }
            var changed = bytes
            changed[place] ^= 0x7F
            if let model = try? EdgeModel(bytes: changed) { #expect(try model.score([1, 2, 3, 4, 5, 3e38]).isFinite) }
        }
    }

    @Test func `extreme and constant features do not break training`() throws {
        let samples = (0..<200).map { EdgeSample([Float($0), 7, $0 % 2 == 0 ? 3e38 : -3e38], isAlarm: $0 > 100) }
        var trainer = ModelTrainer()
        trainer.steps = 2_000
        let model = try trainer.train(on: samples)
        #expect(try EdgeModel(bytes: model.bytes).errorRate(on: samples) < 0.1)
    }

    @Test func `errors describe the invalid input`() throws {
        let (model, sample) = (try SyntheticRoad.model(steps: 10), EdgeSample([1], isAlarm: true))
        #expect(throws: EdgeError(.invalid, "the model takes 6 features, not 1")) { try model.score([1]) }
        #expect(throws: EdgeError(.invalid, "feature 2 is nan, not a finite number")) {
            try model.score([1, .nan, 1, 1, 1, 1])
        }
        #expect(throws: EdgeError(.invalid, "training needs 20 outcomes, and has 1")) {
            try ModelTrainer().train(on: [sample])
        }
        #expect(throws: EdgeError.self) { try ModelTrainer().train(on: Array(repeating: sample, count: 20)) }
    }
}
