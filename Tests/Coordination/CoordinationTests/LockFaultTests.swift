import ApusCoordination
import ApusKV
import ApusPrimitives
import ApusResilience
import Logging
import TestSupport
import Testing

/// Five contenders, each with its own faulty link to one store. Once the faults stop, each must get the lock.
@Suite struct LockFaultTests {
    private struct Acquisition {
        let contender: Int
        let held: HeldLock
        let isReader: Bool
    }

    private let time = ManualTime()
    private let acquisitions = Locked<[Acquisition]>([])

    @Test(arguments: [LockKind.mutex, .readWriteLock, .semaphore(permits: 2)], Search.seeds(1, of: 1...200))
    func `no contender gets a lock that another believes it holds`(_ kind: LockKind, seed: UInt64) async throws {
        var random = SeededRandom(seed: seed)
        let store = EmbeddedStore(time: time.source)
        let links = (0..<5).map { _ in FaultyStore(store) }
        try await withThrowingTaskGroup { group in
            group.addTask { try await store.run() }
            for (index, link) in links.enumerated() { group.addTask { await contend(index, for: kind, on: link) } }
            var steps = 0
            try await eventually(within: .seconds(300)) {
                await disturb(links[Int.random(in: links.indices, using: &random)], using: &random)
                steps += 1
                return steps == 200
            }
            for link in links { heal(link) }
            let before = acquisitions.withLock { $0.count }
            try await eventually(within: .seconds(300)) {
                time.advance(by: .milliseconds(300))
                return acquisitions.withLock { Set($0[before...].map(\.contender)).count } == links.count
            }
            group.cancelAll()
        }
        #expect(store.watcherCount == 0)
    }

    private func disturb(_ link: FaultyStore, using random: inout SeededRandom) async {
        switch Int.random(in: 0..<20, using: &random) {
        case 0, 1: link.setUnavailable(true)
        case 2: link.setLosesResponses(true)
        case 3: link.breakWatches()
        case 4: try? await link.real.compact(at: link.real.revision)
        case 5...9: heal(link)
        default: break
        }
        time.advance(by: .milliseconds(Int.random(in: 0..<2_000, using: &random)))
    }

    private func heal(_ link: FaultyStore) {
        link.setUnavailable(false)
        link.setLosesResponses(false)
    }

    private func contend(_ index: Int, for kind: LockKind, on link: FaultyStore) async {
        let locks = LockClient(store: link, holder: "\(index)", time: time.source, logger: .quiet)
        let isReader = kind == .readWriteLock && index.isMultiple(of: 2)
        let work: @Sendable (HeldLock) async throws -> Void = { held in
            enter(Acquisition(contender: index, held: held, isReader: isReader))
            // Some work for longer than a lease lasts.
            try await time.source.sleep(for: .seconds(1 + index * index))
        }
        while !Task.isCancelled {
            do {
                switch kind {
                case .semaphore(let permits): try await locks.semaphore("x", permits: permits).withPermit(work)
                case .readWriteLock where isReader: try await locks.readWriteLock("x").withReadLock(work)
                case .readWriteLock: try await locks.readWriteLock("x").withWriteLock(work)
                default: try await locks.mutex("x").withLock(work)
                }
            } catch {
                #expect(Task.isCancelled || (error as? CoordinationError)?.code == .lockLost, "\(error)")
            }
        }
    }

    private func enter(_ turn: Acquisition) {
        acquisitions.withLock { turns in
            guard turn.held.isHeld else { return }
            #expect(["x", "x#0", "x#1"].contains(turn.held.token.lock))
            for other in turns where other.held.token.lock == turn.held.token.lock && !(other.isReader && turn.isReader)
            {
                #expect(!other.held.isHeld && other.held.token.number < turn.held.token.number)
            }
            turns.append(turn)
        }
    }
}
