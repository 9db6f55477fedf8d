import ApusPrimitives
package import ApusSQL
import Dispatch

extension SQLConformance {
    static let batched: [Check] = [
        Check(name: "a batched body gets all inputs that wait, in order, and no key twice") { database in
            let calls = Locked<[[Int]]>([])
            let double = database.batched(key: { $0 % 1_000 }) { (inputs: [Int], _) in
                calls.withLock { $0.append(inputs) }
                return inputs.map { $0 * 2 }
            }
            let inputs = [1, 2, 1_001] + (3..<300)
            let outputs = try await gathered(inputs, on: database) { try await double($0) }.map { try $0.get() }
            try expect(outputs == inputs.map { $0 * 2 }, "the outputs were mixed up")
            let seen = calls.withLock { $0 }
            try expect(seen.map(\.count) == [2, 254, 44] && Array(seen.joined()) == inputs, "\(seen)")
        },
        Check(name: "an input that fails a batched body fails alone, and the others stay together") { database in
            try await makeTable(database)
            let runs = Locked(0)
            let insert = database.batched { (ages: [Int], connection) in
                runs.withLock { $0 += 1 }
                try connection.execute(each: ages) { "INSERT INTO people (id, age) VALUES (\($0), \($0))" }
                return ages
            }
            let ages: [Int] = (0..<64).map { $0 == 40 ? -1 : $0 }
            let results = try await gathered(ages, on: database) { try await insert($0) }
            try await expect(.checkViolation) { _ = try results[40].get() }
            try expect(try await count(database) == 63, "the others were lost")
            try expect(runs.withLock { $0 } == 13, "\(runs.withLock { $0 }) runs for six halvings")
        },
        Check(name: "a batched body must return an output for each input") { database in
            let wrong = database.batched { (_: [Int], _) in [Int]() }
            try await expect(.misuse) { _ = try await wrong(1) }
        },
        Check(name: "an input that is cancelled while it waits is never run") { database in
            try await makeTable(database)
            let insert = database.batched { (ids: [Int], connection) in
                try connection.execute(each: ids) { "INSERT INTO people (id) VALUES (\($0))" }
                return ids
            }
            let results = try await gathered(
                [1, 2, 3], on: database, calling: { try await insert($0) }, meanwhile: { $0[1].cancel() })
            try expect(results.map { try? $0.get() } == [1, nil, 3], "\(results)")
            try expect(try await count(database) == 2, "it was run")
        },
        Check(name: "a batched read sees what its caller has written") { database in
            try await makeTable(database)
            let exists = database.batchedRead { (ids: [Int], connection) in
                try connection.query(each: ids) { "SELECT id FROM people WHERE id = \($0)" }.map { !$0.isEmpty }
            }
            try await withThrowingDiscardingTaskGroup { group in
                for id in 0..<50 {
                    group.addTask {
                        try expect(try await !exists(id), "\(id) was found too early")
                        try await database.execute("INSERT INTO people (id) VALUES (\(id))")
                        try expect(try await exists(id), "\(id) was not found")
                    }
                }
            }
        },
    ]

    /// Makes a call for each input while a batch holds the database, so that they all wait together.
    ///
    /// - Parameter call: must not suspend before it waits for the database.
    package static func gathered<Input: Sendable, Output: Sendable>(
        _ inputs: [Input], on database: any SQLDatabase,
        calling call: @escaping @Sendable (Input) async throws -> Output,
        meanwhile: ([Task<Output, any Error>]) -> Void = { _ in }
    ) async throws -> [Result<Output, any Error>] {
        let (entered, entering) = AsyncStream<Void>.makeStream(bufferingPolicy: .bufferingNewest(1))
        let release = DispatchSemaphore(value: 0)
        let hold = database.batched { (inputs: [Int], _) in
            entering.finish()
            release.wait()
            release.signal()
            return inputs
        }
        async let held = hold(0)
        for await _ in entered {}
        let tasks: [Task<Output, any Error>] = inputs.map { input in Task.immediate { try await call(input) } }
        meanwhile(tasks)
        release.signal()
        _ = try await held
        var results: [Result<Output, any Error>] = []
        for task in tasks { results.append(await task.result) }
        return results
    }
}
