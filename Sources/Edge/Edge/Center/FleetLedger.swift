import ApusChannels
import ApusCoordination
import ApusDevice
import ApusFleet
import ApusKV
import ApusPrimitives
import Foundation

/// The `FleetState` in the store, and this center's copy, which serves the nodes also while the store is away.
final class FleetLedger: Sendable {
    private struct Known {
        var state = FleetState()
        var changed = Revision.zero
        /// The newest stable model with a valid signature: the store is trusted no more than a node trusts a center.
        var genuine: SignedModel?
    }

    private static let maxAttempts = 20

    private let store: any CoordinationStore
    private let key: Bytes
    private let credential: EdgeCredential
    private let known = Locked(Known())
    /// Reads and writes take turns, so the copy follows the store even when that goes back to a backup.
    private let turn = ApusChannels.Semaphore(permits: 1)

    init(store: any CoordinationStore, prefix: String, credential: EdgeCredential) {
        (self.store, key, self.credential) = (store, Bytes(prefix + "state"), credential)
    }

    var state: FleetState { known.withLock { $0.state } }
    var genuine: SignedModel? { known.withLock { $0.genuine } }

    func refresh() async throws { try await turn.withPermit { try await read() } }

    /// Applies `change` to the latest state, again if another center was faster.
    func change(_ change: (inout FleetState) throws -> Void) async throws {
        try await turn.acquire()
        defer { turn.release() }
        for _ in 0..<Self.maxAttempts {
            try await read()
            let before = known.withLock { $0 }
            var state = before.state
            try change(&state)
            if state == before.state { return }
            let value = Bytes(try JSONEncoder().encode(state))
            if let revision = try await store.compareAndSwap(key, value, since: before.changed) {
                return keep(state, changed: revision)
            }
        }
        throw EdgeError(.unavailable, "other centers changed the fleet \(Self.maxAttempts) times meanwhile; try again")
    }

    private func read() async throws {
        let head = try await store.range(RangeRequest(.key(key), keysOnly: true)).kvs.first
        guard head?.modRevision ?? .zero != known.withLock({ $0.changed }) else { return }
        guard let entry = try await store.get(key) else { return keep(FleetState(), changed: .zero) }
        guard let state = try? JSONDecoder().decode(FleetState.self, from: Data(entry.value.array)) else {
            throw EdgeError(.storage, "the key \(key) does not hold the state of a fleet")
        }
        keep(state, changed: entry.modRevision)
    }

    private func keep(_ state: FleetState, changed: Revision) {
        let before = genuine
        let models = state.copy.former + [state.copy.stable].compactMap(\.self)
        let genuine = models.last { $0 == before || credential.isGenuine($0) }
        known.withLock { $0 = Known(state: state, changed: changed, genuine: genuine) }
    }
}
