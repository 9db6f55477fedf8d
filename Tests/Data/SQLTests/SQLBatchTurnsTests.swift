import ApusPrimitives
import Testing

@testable import ApusSQL

struct SQLBatchTurnsTests {
    private struct Lane: Identifiable {
        let id: Int
    }

    /// One turn of 8 ms, so a gap is 2 ms and the longest wait 80 ms.
    private struct Process {
        var turns = SQLBatchTurns<Lane, Void>(turns: 1, maxTurn: .milliseconds(8))
        var now = MonotonicTime.zero

        mutating func add(_ count: Int, to lane: Int) {
            for _ in 0..<count { turns.add(1, to: Lane(id: lane), from: (), at: now) }
        }

        mutating func finish(_ lane: Int, count: Int) { turns.finish(Lane(id: lane), count: count, at: now) }

        mutating func starts(after milliseconds: Int = 0) -> [Int] {
            now = now + .milliseconds(milliseconds)
            let isDue = turns.due.map { $0 <= now } ?? false
            let lanes = turns.takeStarts(at: now).map(\.lane.id)
            #expect(isDue || lanes.isEmpty, "no alarm would have started \(lanes)")
            #expect(turns.due.map { $0 > now } ?? true)
            return lanes
        }

        mutating func commit(_ count: Int, on lane: Int) {
            add(count, to: lane)
            #expect(starts() == [lane])
            finish(lane, count: count)
        }
    }

    @Test func `a lone caller never waits, also some time after a burst`() {
        var process = Process()
        process.commit(200, on: 0)
        process.now = process.now + .milliseconds(2)
        for step in 0..<20 { process.commit(1, on: step % 3) }
        #expect(process.turns.due == nil)
    }

    @Test func `a short queue waits while the callers of a large commit are arriving`() {
        var process = Process()
        process.commit(60, on: 0)
        for _ in 0..<19 {
            process.add(1, to: 1)
            #expect(process.starts(after: 1) == [])
        }
        process.add(1, to: 1)
        #expect(process.starts() == [1])
    }

    @Test func `callers that do not return cost one gap`() {
        var process = Process()
        process.commit(60, on: 0)
        process.add(1, to: 1)
        #expect(process.starts(after: 1) == [])
        #expect(process.starts(after: 1) == [1])
    }

    @Test func `batches shrink again under a steady trickle after a burst`() {
        var process = Process()
        process.commit(256, on: 0)
        var sizes = [0]
        for _ in 0..<1_000 {
            process.add(1, to: 0)
            sizes[sizes.count - 1] += 1
            guard process.starts(after: 1) == [0] else { continue }
            process.finish(0, count: sizes[sizes.count - 1])
            sizes.append(0)
        }
        #expect(sizes[0] > 50 && sizes[30] == 1, "\(sizes.prefix(31))")
    }

    @Test func `a blocked lane loses its turn to the longest queue only`() {
        var process = Process()
        process.add(1, to: 0)
        #expect(process.starts() == [0])
        for (lane, count) in [9, 2, 5].enumerated() { process.add(count, to: lane) }
        #expect(process.starts(after: 7) == [])
        #expect(process.starts(after: 1) == [2])
        process.finish(0, count: 1)
        #expect(process.starts() == [])
    }

    @Test func `a long queue takes the spare turn once few callers are under way`() {
        var process = Process()
        process.commit(40, on: 0)
        process.add(14, to: 1)
        #expect(process.starts() == [1])
        process.add(12, to: 2)
        #expect(process.starts() == [])
        process.add(1, to: 2)
        #expect(process.starts() == [2])
        process.add(50, to: 3)
        #expect(process.starts() == [])
        process.finish(2, count: 13)
        #expect(process.starts() == [3])
    }

    @Test(arguments: [(1, 11), (100, 28), (1, 127)])
    func `there is no spare turn for a short queue, or with many callers`(running: Int, waiting: Int) {
        var process = Process()
        process.add(running, to: 0)
        #expect(process.starts() == [0])
        process.add(waiting, to: 1)
        #expect(process.starts(after: 7) == [])
    }

    @Test(arguments: 1...20 as ClosedRange<UInt64>)
    func `no lane starves or runs twice, whatever the others do`(seed: UInt64) {
        var random = SeededRandom(seed: seed)
        var process = Process()
        var waiting: [Int: (count: Int, since: Int)] = [:]
        var running: [Int: Int] = [:]
        for tick in 0..<1_000 {
            let lane = Int.random(in: 0..<4, using: &random)
            if let count = running.removeValue(forKey: lane) {
                process.finish(lane, count: count)
                waiting[lane]?.since = tick
            }
            // The first lane has the shortest queue by far.
            let count = lane == 0 ? 1 : Int.random(in: 20...60, using: &random)
            process.add(count, to: lane)
            waiting[lane, default: (0, tick)].count += count
            for started in process.starts(after: 1) {
                #expect(running[started] == nil)
                running[started] = waiting.removeValue(forKey: started)?.count
            }
            #expect(waiting.allSatisfy { running[$0.key] != nil || tick - $0.value.since < 80 })
        }
    }
}
