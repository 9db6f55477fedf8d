import ApusCRDT
import ApusPrimitives
import Testing

struct CollectionTests {
    private let one = ReplicaID(rawValue: 1)
    private let two = ReplicaID(rawValue: 2)

    @Test func `what is removed leaves no tombstone`() {
        var (set, map, list) = (ORSet<Int64>(), ORMap<Int64, ORSet<Int64>>(), ORSequence<Int64>())
        for number in Int64(0)..<2_000 {
            let replica = number % 2 == 0 ? one : two
            set.insert(number, at: replica)
            set.remove(number - 1)
            map.update(number) { $0.insert(number, at: replica) }
            map.remove(number - 1)
            list.insert(contentsOf: [number], before: list.count, at: replica)
            list.remove(0..<list.count - 1)
        }
        #expect([set.encoded(), map.encoded(), list.encoded()].allSatisfy { $0.count < 64 })
        #expect(set.elements == [1_999] && list.elements == [1_999] && map[1_999].elements == [1_999])
    }

    @Test func `a thousand retired replicas leave their counts and nothing else`() {
        var (here, there, grown) = (PNCounter(), PNCounter(), GCounter())
        for raw in UInt64(10)..<1_010 {
            let passing = ReplicaID(rawValue: raw)
            there.add(3, at: passing)
            here.merge(there)
            here.inherit(from: { $0 == passing }, at: one)
            there.merge(here)
            here.forget { $0 == passing }
            there.forget { $0 == passing }
            grown.increment(at: passing)
            grown.inherit(from: { $0 == passing }, at: one)
            grown.forget { $0 == passing }
        }
        #expect(here == there && here.value == 3_000 && grown.value == 1_000)
        #expect(here.encoded().count < 32 && grown.encoded().count < 32)
    }

    @Test func `a retired replica is remembered while a change of it is alive`() {
        var here = ORSet<String>()
        here.insert("mug", at: one)
        var there = here
        here.forget { _ in true }
        #expect(here == there)
        here.remove("mug")
        there.merge(here)
        there.forget { _ in true }
        #expect(there == ORSet())
    }

    @Test func `a delta is as small as its change`() {
        var set = ORSet<Int64>()
        for number in Int64(0)..<300 { set.insert(number, at: one) }
        let old = set
        set.insert(-1, at: two)
        set.remove(7)
        #expect(set.delta(since: old).encoded().count < 48 && set.encoded().count > 1_000)
    }
}
