import ApusKV
import ApusPrimitives
import Testing

@testable import ApusCoordination

@Suite struct CallableInstancesTests {
    var table = InstanceTable(selfPreservation: SelfPreservation(), seed: 1)
    var revision = Revision.zero

    private var ports: [Int] { table.callable["s", default: []].map(\.port).sorted() }

    private static func instance(_ port: Int) -> ServiceInstance {
        ServiceInstance(service: "s", id: "\(port)", host: "h", port: port)
    }

    private mutating func apply(
        _ kind: Event.Kind, _ ports: ClosedRange<Int>, _ change: (inout ServiceInstance) -> Void = { _ in }
    ) throws {
        for var instance in ports.map(Self.instance) {
            change(&instance)
            revision = revision.next
            let kv = KeyValue(
                key: instance.key, value: try instance.encoded(), createRevision: revision, modRevision: revision,
                version: 1, lease: LeaseID(1))
            #expect(table.apply([Event(kind: kind, kv: kv)]).problems.isEmpty)
        }
    }

    @Test func `a healthy instance without tags is stored without those members`() throws {
        #expect(
            try Self.instance(1).encoded()
                == #"{"host":"h","id":"1","metadata":{},"port":1,"service":"s","weight":100}"#)
    }

    private mutating func announce(_ port: Int, number: Int, epoch: Int64 = 1, slots: Set<Int> = []) throws {
        let label = PartitionLabel(number: number, epoch: epoch, slots: slots)
        try apply(.put, port...port) { instance in
            instance.metadata = label.metadata
            #expect(instance.partition == label)
        }
    }

    private var owners: [Int: [Int]]? { table.partitions["s"]?.owners.mapValues { $0.instances.map(\.port) } }

    @Test mutating func `the highest epoch owns a partition, and unlabelled instances stay ignored in a handover`()
        throws
    {
        try apply(.put, 1...1) { $0.metadata = ["partition": "1", "partition.epoch": "1", "partition.slots": "f"] }
        #expect(owners == nil)
        try announce(2, number: 1, epoch: 10)
        try announce(3, number: 1, epoch: 9, slots: [0])
        #expect(owners == [1: [2]] && table.partitions["s"]?.partition(ofSlot: 0) == nil)
        try apply(.delete, 2...3)
        #expect(owners == [:])
        try apply(.put, 4...4)
        #expect(owners == nil)
    }

    @Test(arguments: [1, 2]) mutating func `a slot stays with its partition while two announce it`(source: Int) throws {
        try announce(source, number: source, slots: [0, 6, 255])
        try announce(3 - source, number: 3 - source, slots: [255])
        #expect(table.partitions["s"]?.partition(ofSlot: 255) == source)
        try announce(source, number: source, slots: [0, 6])
        #expect(table.partitions["s"]?.partition(ofSlot: 255) == 3 - source)
    }

    @Test mutating func `self-preservation keeps each partition until it has a new owner`() throws {
        for number in 1...5 { try announce(number, number: number) }
        try apply(.delete, 1...5)
        try announce(6, number: 1, epoch: 2)
        #expect(ports == [2, 3, 4, 5, 6])
        try apply(.put, 6...6) { $0.isDraining = true }
        #expect(ports == [2, 3, 4, 5])
    }

    @Test mutating func `a subset does not hide the owner of a partition`() throws {
        _ = table.restrict("s", to: InstanceSubset(size: 1))
        for number in 1...2 { try announce(number, number: number) }
        #expect(ports == [1, 2])
        #expect(owners == [1: [1], 2: [2]])
    }

    @Test mutating func `critical and draining instances are listed but not called`() throws {
        try apply(.put, 0...1)
        try apply(.put, 2...2) { $0.health = .warning }
        try apply(.put, 3...3) { $0.health = .critical }
        try apply(.put, 4...4) { $0.isDraining = true }
        #expect(ports == [1, 2] && table.instances["s"]?.count == 4)
    }

    @Test mutating func `a subset selects by zone, tag and metadata, and falls back by default`() throws {
        try apply(.put, 1...1)
        try apply(.put, 2...2) { ($0.zone, $0.tags, $0.metadata) = ("b", ["blue"], ["v": "2"]) }
        let cases: [(InstanceSubset?, [Int])] = [
            (.init(zone: "b"), [2]), (.init(tags: ["blue"]), [2]), (.init(metadata: ["v": "2"]), [2]),
            (.init(zone: "c"), [1, 2]), (.init(zone: "c", fallsBack: false), []), (nil, [1, 2]),
        ]
        for (subset, expected) in cases {
            _ = table.restrict("s", to: subset)
            #expect(ports == expected)
        }
    }

    @Test func `subsets of a size spread evenly, and a loss replaces one member`() {
        let (all, subset) = ((1...20).map(Self.instance), InstanceSubset(size: 5))
        var callers: [Int: Int] = [:]
        for seed: UInt64 in 0..<400 {
            let chosen = subset.select(from: all, seed: seed)
            for instance in chosen { callers[instance.port, default: 0] += 1 }
            #expect(subset.select(from: all.filter { $0 != chosen[0] }, seed: seed).count(where: chosen.contains) == 4)
        }
        #expect(callers.count == 20 && callers.values.allSatisfy { (65...135).contains($0) })
    }

    @Test mutating func `instances that vanish together stand in for a while, if there is no other`() throws {
        try apply(.put, 1...8)
        try apply(.delete, 1...7)
        #expect(ports == [8])
        try apply(.delete, 8...8)
        _ = table.dropMissing(at: .zero + .seconds(299))
        #expect(ports == Array(1...8))
        _ = table.dropMissing(at: .zero + .seconds(300))
        #expect(ports.isEmpty)
    }

    @Test mutating func `a few instances, and those that drained first, are not preserved`() throws {
        try apply(.put, 1...20) { $0.isDraining = $0.port > 4 }
        try apply(.delete, 1...20)
        #expect(ports.isEmpty)
    }
}
