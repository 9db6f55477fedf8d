import ApusPrimitives

/// The state of every CRDT here: the live changes with their payloads, and the IDs (dots) of all changes seen.
///
/// A change that is seen and not alive was removed, so a removal leaves no tombstone. This is the causal `DotFun` of Almeida,
/// Shoker and Baquero, "Delta state replicated data types" (2018), section 7.
public struct DotStore<Payload: CRDTElement>: Hashable, Sendable {
    var alive: [Dot: Payload] = [:]
    var context = CausalContext()

    public init() {}

    /// The payloads of the live changes, in the same order at every replica.
    package var payloads: [Payload] { alive.sorted { $0.key < $1.key }.map(\.value) }

    public mutating func add(_ payload: Payload, at replica: ReplicaID) {
        let dot = context.next(of: replica)
        context.insert(dot)
        alive[dot] = payload
    }

    /// Removes changes that are here now; those that arrive later stay.
    public mutating func remove(where isRemoved: (Payload) -> Bool = { _ in true }) {
        alive = alive.filter { !isRemoved($0.value) }
    }

    /// Removes the changes of some replicas, and returns their payloads in no order.
    mutating func take(of isTaken: (ReplicaID) -> Bool) -> [Payload] {
        alive.keys.filter { isTaken($0.replica) }.compactMap { alive.removeValue(forKey: $0) }
    }

    mutating func merge(_ other: DotStore) {
        alive = alive.filter { other.alive[$0.key] != nil || !other.context.contains($0.key) }
        for (dot, payload) in other.alive where !context.contains(dot) { alive[dot] = payload }
        context.formUnion(other.context)
    }

    func delta(since old: DotStore) -> DotStore {
        var delta = DotStore()
        delta.alive = alive.filter { !old.context.contains($0.key) }
        delta.context = context.subtracting(old.context)
        for dot in old.alive.keys where alive[dot] == nil { delta.context.insert(dot) }
        return delta
    }

    mutating func forget(_ isRetired: (ReplicaID) -> Bool) {
        let needed = Set(alive.keys.map(\.replica))
        context.forget { isRetired($0) && !needed.contains($0) }
    }
}

extension DotStore {
    init(from reader: inout ByteReader) throws(ByteReader.Malformed) {
        context = try CausalContext(from: &reader)
        let replicas = context.seen.keys.sorted()
        var last: Dot?
        for _ in 0..<(try reader.readCount()) {
            let index = try reader.readVariable(UInt64.self)
            try reader.require(index < replicas.count, "the number of a replica")
            let dot = Dot(replica: replicas[Int(index)], counter: try reader.readVariable(UInt64.self))
            try reader.require(context.contains(dot), "a change that the context has")
            try reader.require(last.map { $0 < dot } ?? true, "changes in ascending order")
            (alive[dot], last) = (try Payload(decodingFrom: &reader), dot)
        }
    }

    func encode(into writer: inout ByteWriter) {
        context.encode(into: &writer)
        writer.writeVariable(UInt64(alive.count))
        let replicas = context.seen.keys.sorted()
        var index = 0
        for (dot, payload) in alive.sorted(by: { $0.key < $1.key }) {
            while replicas[index] != dot.replica { index += 1 }
            writer.writeVariable(UInt64(index))
            writer.writeVariable(dot.counter)
            payload.encode(into: &writer)
        }
    }
}
