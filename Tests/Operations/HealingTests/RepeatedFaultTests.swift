import ApusHealing
import Testing

struct RepeatedFaultTests {
    private var judge: SymptomJudge = SymptomJudge()
    private var time: Int64 = 1_800_000_000_000

    /// Returns the signals after some seconds in which an instance serves `calls` a second.
    private mutating func run(seconds: Int, calls: Double = 10, isFaulty: Bool = false) -> [Signal] {
        var symptoms: [Symptom] = []
        for second in 0..<seconds {
            time += 1_000
            var view = SystemView(time: time)
            let latency: Double = isFaulty ? 0.4 : 0.005 * Double(1 + second % 3)
            view.calls = [
                SystemView.Calls(
                    at: Place("cart", "cart-1"), count: calls, errors: isFaulty ? calls : 0, seconds: calls * latency)
            ]
            symptoms = judge.judge(view)
        }
        return symptoms.map(\.signal)
    }

    @Test mutating func `a fault is seen again, however often it has happened`() {
        _ = run(seconds: 15)
        for _ in 0..<8 {
            let (during, after) = (run(seconds: 4, isFaulty: true), run(seconds: 8))
            #expect(during == [.errors, .latency] && after.isEmpty)
        }
    }

    @Test(arguments: [false, true])
    mutating func `an instance that returns from a drain has its symptoms only if it is still faulty`(isFaulty: Bool) {
        _ = run(seconds: 15)
        _ = run(seconds: 4, isFaulty: true)
        _ = run(seconds: 20, calls: 0)
        let signals: [Signal] = run(seconds: 1, isFaulty: isFaulty)
        #expect(signals == (isFaulty ? [.errors, .latency] : []))
    }
}
