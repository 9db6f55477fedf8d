import ApusCRDT
import ApusPrimitives
import Testing

/// The naive model of every type here: all operations ever made, each with the set of those that it undid.
struct Ledger {
    struct Operation {
        var path: [String] = []
        var number: Int64 = 0
        var undoes: Set<Int> = []
        var isEntry = true
    }

    var all: [Operation] = []

    func alive(among known: Set<Int>) -> [(id: Int, operation: Operation)] {
        let undone = known.reduce(into: Set<Int>()) { $0.formUnion(all[$1].undoes) }
        return known.subtracting(undone).sorted().filter { all[$0].isEntry }.map { ($0, all[$0]) }
    }
}

/// The interface through which an operation under test updates and queries the model.
struct Step {
    let replica: ReplicaID
    let alive: [(id: Int, operation: Ledger.Operation)]
    var random: SeededRandom
    var made = Ledger.Operation(isEntry: false)

    mutating func pick(_ range: ClosedRange<Int>) -> Int { Int.random(in: range, using: &random) }

    mutating func undo(where isUndone: (Ledger.Operation) -> Bool = { _ in true }) {
        made.undoes = Set(alive.filter { isUndone($0.operation) }.map(\.id))
    }

    mutating func enter(_ number: Int64 = 0, under path: String...) {
        (made.isEntry, made.number, made.path) = (true, number, path)
    }
}

/// Replicas that change a value and send each other deltas and states over a network that loses, repeats and reorders.
struct History<Value: CRDT> {
    private struct Copy {
        var value = Value()
        var known: Set<Int> = []

        mutating func merge(_ other: Copy) {
            value.merge(other.value)
            known.formUnion(other.known)
        }
    }

    let act: (inout Value, inout Step) -> Void
    let agrees: (Value, [Ledger.Operation]) -> Bool
    /// False where a delta holds earlier operations too, as a total does: the model then needs all deltas to have arrived.
    var isExactMidway = true

    func check(seed: UInt64) throws {
        var (random, ledger) = (SeededRandom(seed: seed), Ledger())
        var replicas = [Copy](repeating: Copy(), count: 3)
        var (deltas, states): ([Copy], [Copy]) = ([], [])
        func fits(_ copy: Copy) -> Bool { agrees(copy.value, ledger.alive(among: copy.known).map(\.operation)) }
        for _ in 0..<50 {
            let index = Int.random(in: replicas.indices, using: &random)
            switch Int.random(in: 0..<10, using: &random) {
            case 0..<5:
                let old = replicas[index]
                var step = Step(
                    replica: ReplicaID(rawValue: UInt64(index)), alive: ledger.alive(among: old.known),
                    random: random.split())
                act(&replicas[index].value, &step)
                replicas[index].known.insert(ledger.all.count)
                let delta = replicas[index].value.delta(since: old.value)
                try #require(
                    old.value.merging(delta) == replicas[index].value, "a delta is not its state; seed \(seed)")
                deltas.append(Copy(value: try Value(decoding: delta.encoded()), known: [ledger.all.count]))
                ledger.all.append(step.made)
                states.append(replicas[index])
            case 5..<9: if let delta = deltas.randomElement(using: &random) { replicas[index].merge(delta) }
            default: if let state = states.randomElement(using: &random) { replicas[index].merge(state) }
            }
            try #require(!isExactMidway || fits(replicas[index]), "differs from the model; seed \(seed)")
        }
        let values = (deltas + states + replicas).map(\.value)
        for _ in 0..<15 {
            let three = values.shuffled(using: &random)
            let (a, b, c) = (three[0], three[1], three[2])
            try #require(a.merging(b) == b.merging(a), "not commutative; seed \(seed)")
            try #require(a.merging(b).merging(c) == a.merging(b.merging(c)), "not associative; seed \(seed)")
            try #require(a.merging(a) == a && a.merging(b).merging(b) == a.merging(b), "not idempotent; seed \(seed)")
        }
        let whole = replicas.reduce(into: Copy()) { $0.merge($1) }
        try #require(fits(whole), "differs from the model at the end; seed \(seed)")
        try #require(try Value(decoding: whole.value.encoded()) == whole.value, "seed \(seed)")
        for var copy in replicas + [Copy()] {
            for delta in deltas.shuffled(using: &random) { copy.merge(delta) }
            try #require(copy.value.encoded() == whole.value.encoded(), "deltas and states differ; seed \(seed)")
        }
    }
}
