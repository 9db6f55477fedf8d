import Testing

@testable import ApusApp

struct MarkPacingTests {
    /// Returns the seconds, of 40, in which a process advances the mark. Another one does in each second before `othersUntil`.
    private func advances(commit: Duration, othersUntil: Int) -> [Int] {
        let start: ContinuousClock.Instant = .now
        var pacing = MarkPacing()
        var generation: UInt64 = 0
        return (0..<40).filter { second in
            let now: ContinuousClock.Instant = start + .seconds(second)
            if second < othersUntil { generation += 1 }
            if pacing.isDiskSlow(at: now), pacing.observe(generation, at: now) { return false }
            generation += 1
            pacing.recordAdvance(to: generation, commit: commit, at: now)
            return true
        }
    }

    @Test func `a process with a slow disk leaves the mark to the others, as long as they advance it`() {
        #expect(advances(commit: .milliseconds(700), othersUntil: 40) == [0, 30])
        #expect(advances(commit: .milliseconds(700), othersUntil: 10) == [0] + Array(16..<40))
    }

    @Test func `a process that is alone, or has a fast disk, always advances the mark`() {
        #expect(advances(commit: .milliseconds(700), othersUntil: 0).count == 40)
        #expect(advances(commit: .milliseconds(5), othersUntil: 40).count == 40)
    }
}
