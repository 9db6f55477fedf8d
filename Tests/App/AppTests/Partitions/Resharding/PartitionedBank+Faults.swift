import ArgumentParser
import Foundation
import TestSupport
import Testing

@testable import ApusApp

/// The means to hold a resharding at a chosen point, and to look at what it has done.
extension PartitionedBank {
    /// The key of the deposit with the same number. The first stays in partition 1 when a second partition is added.
    static let keys: [Int: String] = Dictionary(uniqueKeysWithValues: [0, 128, 200, 255].map { ($0, key(inSlot: $0)) })

    /// Writes a deposit with a coin and a receipt for the key of each slot. Its ID is the slot plus `offset`.
    func deposit(_ slots: [Int] = keys.keys.sorted(), offset: Int = 0) async throws {
        for slot in slots {
            let (id, key) = (slot + offset, try #require(Self.keys[slot]))
            try await write(
                [
                    "INSERT INTO deposits VALUES (\(id), \(key)) ON CONFLICT DO NOTHING",
                    "INSERT INTO coins VALUES (\(id), \([0, 255] as [UInt8])) ON CONFLICT DO NOTHING",
                ], for: key)
            try await write(["INSERT INTO receipts VALUES (\(id)) ON CONFLICT DO NOTHING"], to: "receipts", for: key)
        }
    }

    /// Begins a resharding without following it.
    func begin(_ arguments: String...) async throws {
        let set = try await PartitionSet(existing: layout, settings: settings)
        defer { set.control.close() }
        let options = try ReshardOptions.parse(arguments)
        try await ReshardPlanner(set, additions: options.add).submit(options) { _ in }
    }

    /// Begins to add a partition, and returns when it has copied the deposits. No slot has switched then.
    func copy(to location: String, in runtime: AppRuntime) async throws {
        try await holdSwitches(true, in: runtime)
        try await begin("--add", location)
        try await waitFor([128, 200, 255], at: 2)
    }

    /// Lets all held slots but the last switch to partition 2.
    func switchAllButOne(in runtime: AppRuntime) async throws {
        let pass = try await partition(1).enter(Self.key(inSlot: 255))
        try await holdSwitches(false, in: runtime)
        try await eventually { try await partition(2).slots.values.count { $0 == .owned } == 127 }
        try await holdSwitches(true, in: runtime)
        // A release that has passed the check of the registry must time out first.
        try await restart(1)
        pass.end()
    }

    /// Waits until a partition has exactly these deposits, with their coins and receipts.
    func waitFor(_ ids: [Int], at number: Int) async throws {
        try await eventually {
            for (table, component) in [("deposits", "accounts"), ("coins", "accounts"), ("receipts", "receipts")] {
                let rows = try? await query("SELECT * FROM \(raw: table) ORDER BY 1", in: component, at: number)
                guard try rows?.map({ try $0.decode(at: 0) as Int }) == ids else { return false }
            }
            return true
        }
    }

    /// Waits until the partitions, from 1, own these numbers of slots and have no others.
    func waitFor(slots counts: [Int]) async throws {
        for (number, count) in zip(1..., counts) {
            try await eventually {
                try await partition(number).slots.values.map { $0 == .owned } == Array(repeating: true, count: count)
            }
        }
    }

    func losses(at number: Int) async throws -> String {
        try await layout.describePartitions(settings).split(separator: "\n")
            .filter { $0.hasPrefix("Partition \(number):") }.joined(separator: "\n")
    }
}
