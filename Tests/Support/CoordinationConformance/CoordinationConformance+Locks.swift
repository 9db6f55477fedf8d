import ApusCoordination
import ApusKV
import ApusPrimitives
import TestSupport

extension CoordinationConformance {
    static let locks: [Check] = [
        LockStage.check("a mutex serves in the order of arrival, with growing tokens") { stage in
            try await stage.arrive("d", "c", "b", "a") { try await $0.mutex(stage.name).withLock($1) }
            let first = try await stage.expect(holding: ["d"], waiting: ["c", "b", "a"])[0]
            await stage.cancel("c")
            try await stage.expect(holding: ["d"], waiting: ["b", "a"])
            try await stage.leave("d")
            let second = try await stage.expect(holding: ["b"], waiting: ["a"])[0]
            try expect(first.token.number < second.token.number, "\(second.token) after \(first.token)")
            try expectEqual([first.isHeld, second.isHeld], [false, true])
        },
        LockStage.check("no update under a mutex is lost") { stage in
            let key = Bytes(stage.name)
            let mutex = stage.client("all").mutex(stage.name)
            try await withThrowingDiscardingTaskGroup { group in
                for _ in 0..<10 {
                    group.addTask {
                        _ = try await mutex.withLock { _ in
                            try await stage.store.put(key, (stage.store.get(key)?.value ?? "") + "x")
                        }
                    }
                }
            }
            try expectEqual(try await stage.store.get(key)?.value.count, 10)
        },
        LockStage.check("a taken lock names its holder, and blocks no other name") { stage in
            try await stage.arrive("anna") { try await $0.mutex(stage.name).withLock($1) }
            let other = stage.client("bert")
            for timeout in [Duration.zero, .milliseconds(20)] {
                let error = try await expect(.lockBusy) {
                    try await other.mutex(stage.name).withLock(waitingAtMost: timeout) { _ in }
                }
                try expect(error.message.contains("held by anna"), error.message)
            }
            for name in [stage.name + "/below", String(stage.name.dropLast())] {
                try await other.mutex(name).withLock(waitingAtMost: .zero) { _ in }
            }
            try await expect(.invalidRequest) { try await other.semaphore(stage.name, permits: 2).withPermit { _ in } }
            try await stage.expect(holding: ["anna"])
        },
        LockStage.check("a holder whose lease is revoked is cancelled, and fenced off by the next") { stage in
            try await stage.arrive("a", "b") { try await $0.mutex(stage.name).withLock($1) }
            let old = try await stage.expect(holding: ["a"], waiting: ["b"])[0]
            try await stage.store.revokeLease(stage.status()?.holders.first?.lease ?? .none)
            let new = try await stage.expect(holding: ["b"])[0]
            try await expect(.lockLost) { try await stage.leave("a") }
            _ = try await stage.store.txn(TxnRequest(), fencedBy: new.token)
            try await expect(.fenced) { _ = try await stage.store.txn(TxnRequest(), fencedBy: old.token) }
        },
        LockStage.check("observers of an election see each leader") { stage in
            let election = stage.client("observer").election(stage.name)
            let seen = Locked<[String?]>([])
            try await withThrowingTaskGroup { group in
                group.addTask {
                    try await election.observe { leader in seen.withLock { $0.append(leader?.announcement) } }
                }
                try await eventually { seen.withLock { $0 == [nil] } }
                try await stage.arrive("b") { try await $0.election(stage.name).campaign(announcing: "b:80", $1) }
                try await stage.arrive("a") { try await $0.election(stage.name).campaign(announcing: "a:80", $1) }
                for holder in ["b", "a"] {
                    try await eventually { seen.withLock { $0.last == "\(holder):80" } }
                    try expectEqual(try await election.leader()?.holder, holder)
                    try await stage.leave(holder)
                }
                try await eventually { seen.withLock { $0 == [nil, "b:80", "a:80", nil] } }
                group.cancelAll()
            }
        },
    ]

    static let sharedLocks: [Check] = [
        LockStage.check("readers share a lock, and do not overtake a writer") { stage in
            try await stage.arrive("r1", "r2") { try await $0.readWriteLock(stage.name).withReadLock($1) }
            try await stage.arrive("w") { try await $0.readWriteLock(stage.name).withWriteLock($1) }
            try await stage.arrive("r3", "r4") { try await $0.readWriteLock(stage.name).withReadLock($1) }
            try await stage.expect(holding: ["r1", "r2"], waiting: ["w", "r3", "r4"])
            try await stage.leave("r2")
            try await stage.expect(holding: ["r1"], waiting: ["w", "r3", "r4"])
            try await stage.leave("r1")
            try await stage.expect(holding: ["w"], waiting: ["r3", "r4"])
            try await stage.leave("w")
            try await stage.expect(holding: ["r3", "r4"])
        },
        LockStage.check("a semaphore hands on whichever permit is released") { stage in
            try await stage.arrive("a", "b", "c", "d") { try await $0.semaphore(stage.name, permits: 2).withPermit($1) }
            let before = try await stage.expect(holding: ["a", "b"], waiting: ["c", "d"]).map(\.token)
            try expectEqual(before.map(\.lock), [stage.name + "#0", stage.name + "#1"])
            try await stage.leave("b")
            try await stage.expect(holding: ["a", "c"], waiting: ["d"])
            try await stage.leave("a")
            let after = try await stage.expect(holding: ["c", "d"]).map(\.token)
            try expectEqual(after.map(\.lock), [stage.name + "#1", stage.name + "#0"])
        },
        LockStage.check("a barrier opens for complete rounds only") { stage in
            let barrier = stage.client("last").barrier(stage.name, parties: 3)
            try await stage.arrive("a") { client, _ in try await client.barrier(stage.name, parties: 3).wait() }
            try await expect(.lockBusy) { try await barrier.wait(atMost: .zero) }
            try await stage.arrive("b") { client, _ in try await client.barrier(stage.name, parties: 3).wait() }
            try await stage.expect(holding: [], waiting: ["a", "b"])
            try await withThrowingDiscardingTaskGroup { group in
                for _ in 0..<7 { group.addTask { try await barrier.wait() } }
            }
            for holder in ["a", "b"] { try await stage.leave(holder) }
            try await expect(.lockBusy) { try await barrier.wait(atMost: .zero) }
        },
    ]
}
