import ApusCoordination
import ApusKV
import ApusPrimitives
import TestSupport
import Testing

@testable import ApusSharding

struct IDGeneratorTests {
    private static let start: Int64 = 1_800_000_000_000
    private static let hour: Int64 = 3_600_000

    private let store = EmbeddedStore()
    private let time = ManualTime()

    private func generator(offset: Locked<Int64> = Locked(0)) -> IDGenerator {
        IDGenerator(store: store, time: time.source) { [time] in
            Self.start + time.now.nanoseconds / 1_000_000 + offset.withLock { $0 }
        }
    }

    @Test(arguments: [hour, -hour])
    func `IDs go on ascending, and near the true time, when the clock jumps`(jump: Int64) async throws {
        let offset = Locked<Int64>(0)
        let (jumping, steady) = (generator(offset: offset), generator())
        var last = try await jumping.next()
        #expect(last.milliseconds == Self.start)
        for second in 1...120 {
            offset.withLock { $0 = (10..<30).contains(second) ? jump : 0 }
            time.advance(by: .seconds(1))
            let (id, other) = (try await jumping.next(), try await steady.next())
            #expect(id > last && id.worker != other.worker)
            #expect(abs(id.milliseconds - other.milliseconds) <= (second > 60 ? 0 : 1_000))
            last = id
        }
    }

    @Test func `generators that lose their leases, with clocks hours apart, make no ID twice`() async throws {
        var random = SeededRandom(seed: Search.seed(5))
        var generators = [(generator(), GlobalID(rawValue: 0))]
        var seen: Set<GlobalID> = []
        for _ in 0..<Search.count(600, of: 20_000) {
            switch Int.random(in: 0..<40, using: &random) {
            case 0:
                for key in try await store.list(prefix: Bytes("apus/ids/workers/")).kvs {
                    try? await store.revokeLease(key.lease)
                }
            case 1:
                generators =
                    generators.suffix(3) + [
                        (
                            generator(offset: Locked(Self.hour * .random(in: -1...1, using: &random))),
                            GlobalID(rawValue: 0)
                        )
                    ]
            case 2: time.advance(by: .seconds(Int.random(in: 1...12, using: &random)))
            default:
                let index = Int.random(in: generators.indices, using: &random)
                let id = try await generators[index].0.next()
                #expect(seen.insert(id).inserted && id > generators[index].1)
                generators[index].1 = id
            }
        }
    }

    @Test func `without the store it uses up what it has reserved, and then rejects`() async throws {
        let ids = generator()
        _ = try await ids.next()
        await store.close()
        time.advance(by: .seconds(9))
        _ = try await ids.next()
        time.advance(by: .seconds(2))
        await #expect(throws: CoordinationError.self) { try await ids.next() }
    }

    @Test func `a full millisecond borrows from the next`() {
        var sequence = IDSequence()
        sequence.use(.init(worker: 1_023, times: 5..<7))
        let ids = (0..<9_000).compactMap { _ in sequence.next(wall: 5, at: .zero) }
        #expect(ids.count == 8_192 && zip(ids, ids.dropFirst()).allSatisfy { $0 < $1 && $1.worker == 1_023 })
    }
}
