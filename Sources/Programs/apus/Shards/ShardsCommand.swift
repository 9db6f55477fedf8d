import ApusSQL
import ApusSharding
import ApusText
import ArgumentParser

struct ShardsCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "shards", abstract: "Inspect, verify and rebalance database shards online.",
        discussion: "Exit status: 0 on success; 1 on failure; 64 for an invalid flag.",
        subcommands: [
            Show.self, Check.self, Create.self, Add.self, Remove.self, Spread.self, Move.self, Resume.self, Accept.self,
        ], defaultSubcommand: Show.self)

    struct Show: ShardsLeaf {
        static let configuration = CommandConfiguration(abstract: "List the shards, their slots and unfinished moves.")

        @OptionGroup var options: ShardOptions
        @Option(help: "Show only the slot and shard of this key.") var key: String?

        func work() async throws {
            let shards = try await options.open()
            if let key {
                let key = try ShardsCommand.keys([key], shards.layout.keys)[0]
                return print(
                    "slot \(try shards.layout.slot(of: key)) on \(try shards.shardName(for: key) ?? "a shard that cannot be used")"
                )
            }
            let all = await shards.status()
            print(
                "\(shards.layout.slotCount) slots; tables: \(shards.layout.tables.map(\.name).joined(separator: ", "))")
            for shard in all {
                let state =
                    shard.failure.map(ShardsCommand.message) ?? "\(shard.slots.count) slots \(SlotList(shard.slots))"
                print("\(shard.name): \(state)")
                for move in shard.moves { print("  \(move)") }
            }
            if all.contains(where: { $0.failure != nil }) { throw ExitCode.failure }
        }
    }

    struct Check: ShardsLeaf {
        static let configuration = CommandConfiguration(
            abstract: "Check that each slot has one owner, and that each row is where its key belongs.")

        @OptionGroup var options: ShardOptions

        func work() async throws {
            let findings = try await options.open().check()
            print(findings.isEmpty ? "The shards are consistent." : findings.joined(separator: "\n"))
            if !findings.isEmpty { throw ExitCode.failure }
        }
    }

    struct Create: ShardsLeaf {
        static let configuration = CommandConfiguration(
            abstract: "Create shards from databases that have the tables. A single database may already have rows.")

        @OptionGroup var options: ShardOptions
        @Option(help: ArgumentHelp("A table and the column of its key; parents first.", valueName: "table:key"))
        var table: [String]
        @Flag(help: "The keys are integers, not texts.") var integerKeys = false
        @Option(help: "The number of hash slots (256).") var slots: Int?
        @Option(parsing: .unconditionalSingleValue, help: "Shard by range: the first key of a further slot; repeat it.")
        var bound: [String] = []
        @Option(parsing: .unconditionalSingleValue, help: "A key that gets a slot of its own; repeat it.")
        var ownSlot: [String] = []

        func work() async throws {
            guard bound.isEmpty || slots == nil && ownSlot.isEmpty else {
                throw ValidationError("--bound: cannot be combined with --slots or --own-slot")
            }
            let tables = try table.map { text in
                guard let parts = text.wholeMatch(of: /(\w+):(\w+)/) else {
                    throw ValidationError("--table: '\(text)' is not TABLE:KEY")
                }
                return ShardLayout.Table(String(parts.1), key: String(parts.2))
            }
            let (kind, count) = (integerKeys ? ShardKey.Kind.integer : .text, slots ?? 256)
            let listed = try ShardsCommand.keys(bound + ownSlot, kind).sorted()
            let scheme: ShardLayout.Scheme =
                listed.isEmpty
                ? .hash(slots: count)
                : bound.isEmpty ? .directory(keys: listed, otherSlots: count) : .range(bounds: listed)
            let layout = ShardLayout(tables: tables, keys: kind, scheme: scheme)
            try await ShardedDatabase.create(layout, on: options.locations().map(\.name), open: options.opener())
            print("\(layout.slotCount) slots; \(try await options.open().fillSlots()) rows were given theirs.")
        }
    }

    struct Add: ShardsLeaf {
        static let configuration = CommandConfiguration(abstract: "Add shards that have the tables, and no rows yet.")

        @Argument(help: "Their names.") var names: [String]
        @OptionGroup var options: ShardOptions

        func work() async throws {
            let shards = try await options.open()
            for name in names { try await shards.add(name) }
            print("Added; `apus shards spread` or `move` gives them slots.")
        }
    }

    struct Remove: ShardsLeaf {
        static let configuration = CommandConfiguration(abstract: "Remove a shard that no longer has slots.")

        @Argument(help: "Its name, which cannot be used again.") var name: String
        @OptionGroup var options: ShardOptions

        func work() async throws {
            try await options.open().remove(name)
            print("Removed; its database is no longer needed.")
        }
    }

    struct Spread: ShardsLeaf {
        static let configuration = CommandConfiguration(
            abstract:
                "Move slots until these shards have equal shares, and the others none. If interrupted, run it again.")

        @Argument(help: "Their names.") var names: [String]
        @OptionGroup var options: ShardOptions

        func work() async throws { report(try await options.open().spread(over: names, progress: printProgress)) }
    }

    struct Move: ShardsLeaf {
        static let configuration = CommandConfiguration(
            abstract: "Move slots to a shard. If interrupted, run it again.")

        @Argument(help: "Such as 3,10-19.") var slots: SlotList
        @Option(help: "The name of the shard.") var to: String
        @OptionGroup var options: ShardOptions

        func work() async throws { report(try await options.open().move(slots.slots, to: to, progress: printProgress)) }
    }

    struct Resume: ShardsLeaf {
        static let configuration = CommandConfiguration(
            abstract: "Finish moving the slots that an interrupted move had started.")

        @Flag(help: "Remove old rows although they differ from the new ones.") var unverified = false
        @OptionGroup var options: ShardOptions

        func work() async throws { report(try await options.open().resume(verifying: !unverified)) }
    }

    struct Accept: ShardsLeaf {
        static let configuration = CommandConfiguration(
            abstract: "Accept a shard that was restored from a backup, and lose the writes made since.")

        @Argument(help: "Its name.") var name: String
        @OptionGroup var options: ShardOptions

        func work() async throws {
            let empty = try await options.open().accept(name)
            print(
                "Shard \(name) is in use again."
                    + (empty.isEmpty ? "" : " Its copy had no rows of the slots \(SlotList(empty))."))
        }
    }

    private static func keys(_ texts: [String], _ kind: ShardKey.Kind) throws -> [ShardKey] {
        try texts.map {
            guard let key = ShardKey($0, as: kind) else {
                throw ValidationError("'\($0)' is not an integer, as the keys are")
            }
            return key
        }
    }

    private static func message(_ error: any Error) -> String { (error as? SQLError)?.message ?? "\(error)" }
}

protocol ShardsLeaf: AsyncParsableCommand {
    func work() async throws
}

extension ShardsLeaf {
    func run() async throws {
        do {
            try await work()
        } catch let error as SQLError {
            StandardStream.error.print("Error: \(error.message)")
            throw ExitCode.failure
        }
    }

    /// Prints unbuffered, so that the progress of a long move is visible through a pipe.
    func printProgress(_ progress: ShardMoveProgress) {
        StandardStream.output.print("\(progress.slotsDone) of \(progress.slots) slots")
    }

    func report(_ progress: ShardMoveProgress) {
        print("Done: \(progress.slotsDone) slots, \(progress.rows) rows copied.")
    }
}
