import ApusCache
import ApusCoordination
import ApusKV
import ApusPrimitives
import ApusResilience
import TestSupport
import Testing

extension StoreCheck {
    static let locks = [
        StoreCheck("a mutex has one holder at a time, with growing tokens") { stage in
            let (inside, tokens) = (Locked(0), Locked<[Int64]>([]))
            let mutexes: [any ExclusiveLock] = try ["a", "b", "c"].map { try stage.locks($0).mutex(stage.name + "{é}") }
            try await withThrowingDiscardingTaskGroup { group in
                for mutex in repeatElement(mutexes, count: 4).joined() {
                    group.addTask {
                        try await mutex.withLock(waitingAtMost: nil) { held in
                            #expect(inside.withLock { exchange(&$0, with: 1) } == 0)
                            tokens.withLock { $0.append(held.token.number) }
                            _ = try await stage.store().get("meanwhile")
                            inside.withLock { $0 = 0 }
                        }
                    }
                }
            }
            #expect(tokens.withLock { $0.count == 12 && zip($0, $0.dropFirst()).allSatisfy { $0 < $1 } })
        },
        StoreCheck("a taken lock names its holder, and is released by an error and by cancellation") { stage in
            let (anna, bert) = (try stage.locks("anna").mutex(stage.name), try stage.locks("bert").mutex(stage.name))
            let taken = Signal<HeldLock>()
            let holder = Task {
                try await anna.withLock { held in
                    taken.send(held)
                    try await Signal<Void>().value
                }
            }
            #expect(try await taken.value.isHeld)
            for timeout in [Duration.zero, .milliseconds(20)] {
                let error = await #expect(throws: CoordinationError.self) {
                    try await bert.withLock(waitingAtMost: timeout) { _ in }
                }
                #expect(error?.code == .lockBusy && error?.message.contains("held by anna") == true)
            }
            holder.cancel()
            _ = await holder.result
            #expect(try await !taken.value.isHeld)
            await #expect(throws: Origin.Down.self) {
                try await bert.withLock(waitingAtMost: .zero) { _ in throw Origin.Down() }
            }
            try await anna.withLock(waitingAtMost: .zero) { _ in }
            let invalid = await #expect(throws: CoordinationError.self) {
                try await stage.locks("a").mutex("#").withLock { _ in }
            }
            #expect(invalid?.code == .invalidRequest)
        },
        StoreCheck("a holder whose lock was forgotten is cancelled, fenced off, and frees nobody else's") { stage in
            let (time, store, fenced, taken) = (ManualTime(), try stage.store(), EmbeddedStore(), Signal<HeldLock>())
            let locks = BestEffortLockClient(
                store: store, holder: "a", leaseTTLSeconds: 400, time: time.source, logger: quiet)
            let holder = Task {
                try await locks.mutex(stage.name).withLock { held in
                    taken.send(held)
                    try await Signal<Void>().value
                }
            }
            let old = try await taken.value
            try await time.waitForSleepers(2)
            try await store.delete("lock:\(stage.name)", ifEqualTo: nil)
            try await stage.locks("b").mutex(stage.name).withLock(waitingAtMost: .zero) { new in
                _ = try await fenced.txn(TxnRequest(), fencedBy: new.token)
                time.advance(by: .seconds(100))
                #expect(await #expect(throws: CoordinationError.self) { try await holder.value }?.code == .lockLost)
                #expect(try await locks.election(stage.name).leader()?.holder == "b")
            }
            await #expect(throws: CoordinationError.self) { try await fenced.txn(TxnRequest(), fencedBy: old.token) }
        },
        StoreCheck("only its owner extends or deletes a key, and an abandoned lock expires") { stage in
            let (store, key) = (try stage.store(), stage.name)
            _ = try await store.lock(key, for: "a", ttl: .seconds(600))
            #expect(try await store.lock(key, for: "b", ttl: .seconds(600)) == .held(by: "a"))
            #expect(try await store.lock(key, for: "a", ttl: .seconds(600)) != .held(by: "a"))
            #expect(
                try await [store.extend(key, ttl: .zero, ifEqualTo: "b"), store.delete(key, ifEqualTo: "b")] == [
                    false, false,
                ])
            #expect(try await store.extend(key, ttl: .milliseconds(1), ifEqualTo: "a"))
            try await eventually { try await store.lock(key, for: "b", ttl: .seconds(1)) != .held(by: "a") }
        },
        StoreCheck("observers of an election see its leader") { stage in
            let (election, seen) = (try stage.locks("a").election(stage.name), Locked<[String?]>([]))
            let observer = Task {
                try await election.observe { leader in seen.withLock { $0.append(leader?.announcement) } }
            }
            defer { observer.cancel() }
            try await election.campaign(announcing: "a:80") { _ in
                try await eventually { seen.withLock { $0.last == "a:80" } }
            }
            #expect(try await election.leader() == nil)
        },
    ]
}
