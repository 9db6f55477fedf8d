import ApusCRDT
import ApusPrimitives
import TestSupport
import Testing

struct LawTests {
    private func search<Value>(_ history: History<Value>) throws {
        for seed in Search.seeds(20, of: 1...5_000) { try history.check(seed: seed) }
    }

    @Test func `a growing counter is the sum of its increments`() throws {
        try search(
            History<GCounter>(
                act: { counter, step in
                    step.enter(Int64(step.pick(0...9)))
                    counter.increment(by: UInt64(step.made.number), at: step.replica)
                }, agrees: { $0.value == UInt64($1.total) }, isExactMidway: false))
    }

    @Test func `a counter that goes up and down is the sum of its additions`() throws {
        try search(
            History<PNCounter>(
                act: { counter, step in
                    step.enter(Int64(step.pick(-9...9)))
                    counter.add(step.made.number, at: step.replica)
                }, agrees: { $0.value == $1.total }, isExactMidway: false))
    }

    @Test func `a set has what was inserted and not seen by a removal`() throws {
        try search(
            History<ORSet<Int64>>(
                act: { set, step in
                    let element = Int64(step.pick(0...4))
                    step.undo { $0.number == element }
                    guard step.pick(0...2) > 0 else { return set.remove(element) }
                    step.enter(element)
                    set.insert(element, at: step.replica)
                }, agrees: { $0.elements == Set($1.map(\.number)) && $0.contains(1) == $1.map(\.number).contains(1) }))
    }

    @Test func `a multi-value register has the writes that no other has seen`() throws {
        try search(
            History<MVRegister<Int64>>(
                act: { register, step in
                    step.undo()
                    step.enter(Int64(step.pick(0...999)))
                    register.set(step.made.number, at: step.replica)
                }, agrees: { $0.values.sorted() == $1.map(\.number).sorted() }))
    }

    @Test func `a last-writer register has the latest of the writes that no other has seen`() throws {
        try search(
            History<LWWRegister<Int64>>(
                act: { register, step in
                    // The value is its time: clocks are an hour apart, and a write is later than what it has seen.
                    let clock = Int64(step.replica.rawValue) * 3_600_000 + Int64(step.pick(0...9_999))
                    let next = (step.alive.map(\.operation.number).max() ?? -1) + 1
                    step.undo()
                    step.enter(max(clock * 1000, next))
                    register.set(step.made.number, milliseconds: clock, at: step.replica)
                }, agrees: { $0.value == $1.map(\.number).max() }))
    }

    @Test func `a map of maps of counters loses only the additions that a removal has seen`() throws {
        try search(
            History<ORMap<String, ORMap<String, ORCounter>>>(
                act: { map, step in
                    let (outer, inner, replica) = ("\(step.pick(0...1))", "\(step.pick(0...1))", step.replica)
                    switch step.pick(0...7) {
                    case 0:
                        step.undo { $0.path[0] == outer }
                        map.remove(outer)
                    case 1:
                        step.undo { $0.path == [outer, inner] }
                        map.update(outer) { $0.update(inner) { $0.clear() } }
                    default:
                        let amount = Int64(step.pick(1...9))
                        step.enter(amount, under: outer, inner)
                        map.update(outer) { $0.update(inner) { $0.add(amount, at: replica) } }
                    }
                },
                agrees: { map, alive in
                    var sums: [String: [String: Int64]] = [:]
                    for entry in alive { sums[entry.path[0], default: [:]][entry.path[1], default: 0] += entry.number }
                    return map.values.mapValues { $0.values.mapValues(\.value) } == sums
                        && map["0"]["1"].value == sums["0"]?["1"] ?? 0
                }))
    }

    @Test func `a sequence edits like an array, and any two elements have one order everywhere`() throws {
        for seed in Search.seeds(20, of: 1...5_000) {
            var (next, precedes) = (Int64(0), Set<[Int64]>())
            try History<ORSequence<Int64>>(
                act: { sequence, step in
                    var array = sequence.elements
                    let index = step.pick(0...array.count)
                    if index < array.count, step.pick(0...3) == 0 {
                        let removed = array.remove(at: index)
                        step.undo { $0.number == removed }
                        sequence.remove(index..<index + 1)
                    } else {
                        next += 1
                        array.insert(next, at: index)
                        step.enter(next)
                        sequence.insert(contentsOf: [next], before: index, at: step.replica)
                    }
                    #expect(sequence.elements == array, "seed \(seed)")
                },
                agrees: { sequence, alive in
                    let elements = sequence.elements
                    for (index, first) in elements.enumerated() {
                        for second in elements[(index + 1)...] {
                            if precedes.contains([second, first]) { return false }
                            precedes.insert([first, second])
                        }
                    }
                    return elements.sorted() == alive.map(\.number).sorted()
                }
            ).check(seed: seed)
        }
    }

    @Test func `a sequence has room for any number of insertions at one position`() {
        var (sequence, array) = (ORSequence<Int64>(), [Int64]())
        for number in Int64(0)..<120 {
            let index = array.count / 2
            array.insert(contentsOf: [number, -number], at: index)
            sequence.insert(contentsOf: [number, -number], before: index, at: ReplicaID(rawValue: UInt64(number % 3)))
        }
        #expect(sequence.elements == array)
    }

    @Test func `counters stop at the ends of their numbers`() {
        var (up, both) = (GCounter(), PNCounter())
        for raw in [1, 1, 2] as [UInt64] {
            up.increment(by: .max, at: ReplicaID(rawValue: raw))
            both.add(.min, at: ReplicaID(rawValue: raw))
        }
        #expect(up.value == .max && both.value == .min)
    }
}

extension [Ledger.Operation] {
    fileprivate var total: Int64 { reduce(0) { $0 + $1.number } }
}
