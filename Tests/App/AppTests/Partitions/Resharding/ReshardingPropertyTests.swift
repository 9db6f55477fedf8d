import ApusPrimitives
import TestSupport
import TestTiers
import Testing

@testable import ApusApp

/// Gives the same transactions to partitions and to an unpartitioned copy, whose outcomes and rows must stay equal.
struct ReshardingPropertyTests {
    /// The unpartitioned copy.
    private final class Model {
        var random: RandomSchema
        private let fixture: DataFixture
        private let stored: StoredDatabase

        init(_ random: RandomSchema) async throws {
            self.random = random
            fixture = try await CopyBench.fixture(random.schema, onServer: random.isOnServer)
            stored = try await CopyBench.open(fixture, as: 1)
        }

        deinit { stored.close() }

        typealias Run = (_ key: SQLValue, _ statements: [SQLQuery]) async throws -> [[SQLRow]]

        func write(_ count: Int, isGrowing: Bool = false, to run: Run) async throws {
            for _ in 0..<count {
                let (key, statements) = random.transaction(isGrowing: isGrowing)
                let expected = try await Self.succeeds { try await stored.run(statements) }
                let found = try await Self.succeeds { try await run(key, statements) }
                try #require(found == expected, "\(statements.map(\.sql)) with \(statements.map(\.bindings))")
            }
        }

        func compare(with run: Run) async throws {
            for key in random.keys + [random.keys[0].isText ? .text("7") : .integer(7)] {
                let queries = random.queries(for: key)
                for (query, (found, expected)) in try await zip(queries, zip(run(key, queries), stored.run(queries))) {
                    // As bytes, because texts can be equal as strings and differ for a database.
                    let sides = [found, expected].map {
                        $0.map { Array("\($0.values)".utf8) }.sorted { $0.lexicographicallyPrecedes($1) }
                    }
                    let isEqual = sides[0] == sides[1]
                    try #require(
                        isEqual, "\(query.sql) for \(key): \(found.map(\.values)) instead of \(expected.map(\.values))")
                }
            }
        }

        private static func succeeds(_ body: () async throws -> [[SQLRow]]) async throws -> Bool {
            do {
                _ = try await body()
                return true
            } catch let error as SQLError where error.code.rawValue.hasSuffix("Violation") {
                return false
            }
        }
    }

    @Test(.tags(.system), arguments: [true, false].prefix(Search.count(1, of: 2)), Search.seeds(1, of: 1...20))
    func `a resharding under writes changes no row and no later write`(onServer: Bool, seed: UInt64) async throws {
        let model = try await Model(RandomSchema(seed: seed, isOnServer: onServer))
        let bank = PartitionedBank(try await CopyBench.fixture(model.random.schema, onServer: onServer))
        func run(_ key: SQLValue, _ statements: [SQLQuery]) async throws -> [[SQLRow]] {
            try await bank.transaction(statements, for: RowID(key, in: "").description)
        }
        try await bank.run { _ in
            try await model.write(Search.count(60, of: 120), isGrowing: true, to: run)
            for count in ["2", "1"].prefix(Search.count(1, of: 2)) {
                let isDone = Locked(false)
                async let resharding: Void = {
                    defer { isDone.withLock { $0 = true } }
                    try await bank.reshard("--to", count)
                }()
                try await eventually(within: .seconds(180)) {
                    try await model.write(Search.count(2, of: 6), to: run)
                    return isDone.withLock { $0 }
                }
                try await resharding
                try await model.compare(with: run)
                try await model.write(40, to: run)
                try await model.compare(with: run)
            }
            let rest = try await bank.query("SELECT 1 FROM accounts WHERE owner = \(model.random.keys[0])", at: 1)
            #expect(rest.count == Search.count(0, of: 1))
        }
    }

    @Test(.tags(.engines), arguments: Tier.cases([false], system: [true]), Search.seeds(1, of: 1...100))
    func `a copy is exact wherever writes and crashes fall between its steps`(onServer: Bool, seed: UInt64) async throws
    {
        let random = RandomSchema(seed: seed &+ 100, isOnServer: onServer)
        try await check(random, on: CopyBench(random.schema, onServer: onServer), writesAfterwards: 30)
    }

    @Test(.tags(.prove), arguments: [false, true], Search.seeds(1, of: 1...20))
    func `a copy between the engines is exact`(fromServer: Bool, seed: UInt64) async throws {
        let sides = [fromServer, !fromServer].map { RandomSchema(seed: seed, isOnServer: $0, isPortable: true) }
        let bench = try await CopyBench(sides[0].schema, onServer: fromServer, to: (sides[1].schema, !fromServer))
        try await check(sides[0], on: bench, writesAfterwards: 0)
    }

    private func check(_ random: RandomSchema, on bench: CopyBench, writesAfterwards: Int) async throws {
        let model = try await Model(random)
        let atSource: Model.Run = { try await bench.source.run($1) }
        let afterwards: Model.Run = { key, statements in
            try await (CopyBench.slots.contains(RowID(key, in: "").slot) ? bench.target : bench.source).run(statements)
        }
        try await model.write(120, isGrowing: true, to: atSource)
        for _ in 0..<16 {
            try await model.write(model.random.draw(0...8), to: atSource)
            if model.random.draw(1...10) == 1 { bench.crash() }
            try await bench.advance()
        }
        if model.random.draw(1...4) > 1 { try await bench.catchUp() }
        try await model.write(6, to: atSource)
        try await bench.complete()
        try await model.compare(with: afterwards)
        try await bench.rows(of: bench.source).delete(CopyBench.slots)
        for rows in try await bench.source.run(random.queries(for: random.keys[0])) { #expect(rows.isEmpty) }
        try await model.write(writesAfterwards, to: afterwards)
        try await model.compare(with: afterwards)
    }
}

extension PartitionedBank {
    /// Runs the statements once, at whichever of the first two partitions has the key. Unlike `write`, it hides no failure.
    @discardableResult
    func transaction(_ statements: [SQLQuery], for key: String) async throws -> [[SQLRow]] {
        for number in [1, 2, 1] {
            let owner = try await partition(number)
            do {
                return try await owner.withKey(key, isForwarded: number == 2) {
                    try await #require(owner.database(of: "accounts")).transaction { try statements.map($0.query) }
                }
            } catch is WrongPartition {}
        }
        return try await transaction(statements, for: key)
    }
}

extension StoredDatabase {
    @discardableResult
    func run(_ statements: [SQLQuery]) async throws -> [[SQLRow]] {
        try await database.transaction { try statements.map($0.query) }
    }
}

extension SQLValue {
    fileprivate var isText: Bool { String.decode(self) != nil }
}
