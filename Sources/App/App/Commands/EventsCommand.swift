import ApusText
import ArgumentParser
import Foundation

struct EventsCommand<A: App>: AsyncParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "events",
            abstract: "List events, and replay or discard dead letters, whether the application runs or not.",
            subcommands: [List.self, Dead.self, Show.self, Replay.self, Discard.self], defaultSubcommand: List.self)
    }

    struct Scope: ParsableArguments {
        @Option(help: "Only the queues of this subscriber, or the outbox of this publisher.") var component: String?
        @Option(help: "Only this event.") var event: String?

        /// The topics of the chosen event, under all its names.
        var topics: [String] {
            guard let event else { return [] }
            let declared: [[String]] = A.components.flatMap { $0.subscriptions }.map(\.topics)
            return declared.first { $0.contains(event) } ?? [event]
        }

        /// - Parameter body: returns a sentence for each part that it could not reach, which makes the command fail.
        func withInspector(_ body: (EventInspector) async throws -> [String]) async throws {
            let gaps: [String] = try await EventInspector.open(A.self, in: AppEnvironment(for: A.self)) {
                opened, gaps in
                var inspector: EventInspector = opened
                inspector.subscriber = component
                return try await gaps + body(inspector)
            }
            guard gaps.isEmpty else { throw AppError(plain(gaps.joined(separator: "; "))) }
        }

        func withOutboxes(_ body: (_ component: String, any SQLDatabase) async throws -> Void) async throws {
            try await A.layout.withStoredDatabases(AppEnvironment(for: A.self).data) { databases, _ in
                for stored in databases where component == nil || stored.schema.name == component {
                    // The table may be missing until this version has started on the data.
                    guard try await stored.database.read(Outbox.setAsideMigration.isApplied) else { continue }
                    try await body(stored.schema.name, stored.database)
                }
            }
        }
    }

    struct Target: ParsableArguments {
        @OptionGroup var scope: Scope
        @Argument(help: "The dead letter, as `events dead` shows it.") var id: String?
        @Flag(help: "All dead letters, or all of --component and --event.") var all: Bool = false

        func perform(_ action: EventAPI.Action) async throws {
            guard all == (id == nil) else { throw AppError.invalid("name one dead letter, or use --all") }
            try await scope.withInspector { inspector in
                let (count, gaps) = await inspector.perform(action, on: .init(events: scope.topics, id: id))
                if let id, count == 0 { return gaps + ["there is no dead letter '\(id)'; `events dead` lists them"] }
                print("Dead letters \(action.rawValue)ed: \(count)")
                return gaps
            }
        }
    }

    struct List: AsyncParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(commandName: "list", abstract: "Count the events of each subscriber and outbox.")
        }

        @OptionGroup var scope: Scope

        func run() async throws {
            try await scope.withInspector { inspector in
                let topics: [String] = scope.topics
                let listing: EventAPI.Listing = await inspector.queues(.init(events: topics))
                let queues: [[String]] = listing.queues.map {
                    [$0.status.name, $0.event, "\($0.status.lag)", "\($0.status.deadLetters)", $0.broker, $0.note]
                }
                printTable([["SUBSCRIBER", "EVENT", "WAITING", "DEAD", "BROKER", "NOTE"]] + queues)
                var unsent: [[String]] = []
                try await scope.withOutboxes { component, database in
                    for (topic, count) in try await Outbox.backlog(in: database)
                    where topics.isEmpty || topics.contains(topic) {
                        let isRead: Bool = inspector.subscriptions.contains { $0.topic.name == topic }
                        unsent.append([component, topic, "\(count)", isRead ? "" : "this version has no subscriber"])
                    }
                }
                if !unsent.isEmpty {
                    print()
                    printTable([["PUBLISHER", "EVENT", "UNSENT", "NOTE"]] + unsent)
                }
                return listing.gaps
            }
        }
    }

    struct Dead: AsyncParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(commandName: "dead", abstract: "List the oldest 256 dead letters of each queue.")
        }

        @OptionGroup var scope: Scope

        func run() async throws {
            try await scope.withInspector { inspector in
                let listing: EventAPI.Listing = await inspector.list(.init(events: scope.topics))
                let rows: [[String]] = listing.entries.map {
                    [$0.id, $0.subscriber, $0.event, $0.key ?? "", $0.time, $0.cause ?? ""]
                }
                printTable([["ID", "SUBSCRIBER", "EVENT", "KEY", "TIME", "CAUSE"]] + rows)
                return listing.gaps
            }
        }
    }

    struct Show: AsyncParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(commandName: "show", abstract: "Show an event with its payload.")
        }

        @OptionGroup var scope: Scope
        @Argument(help: "A dead letter, or a waiting event that is not on RabbitMQ.") var id: String

        func run() async throws {
            try await scope.withInspector { inspector in
                let listing: EventAPI.Listing = await inspector.list(.init(events: scope.topics, id: id))
                for (index, entry) in listing.entries.enumerated() {
                    if index > 0 { print() }
                    printTable([
                        ["ID", entry.id], ["Subscriber", entry.subscriber], ["Event", entry.event],
                        ["Key", entry.key ?? ""], ["Time", entry.time],
                        ["State", entry.cause.map { "dead letter: \($0)" } ?? "waiting"],
                    ])
                    print(plain(entry.payload ?? ""))
                }
                return listing.gaps + (listing.entries.isEmpty ? ["there is no event '\(id)'"] : [])
            }
        }
    }

    struct Replay: AsyncParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(
                commandName: "replay", abstract: "Deliver dead letters again, only to the subscriber that failed.")
        }

        @OptionGroup var target: Target

        func run() async throws { try await target.perform(.replay) }
    }

    struct Discard: AsyncParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(commandName: "discard", abstract: "Delete dead letters or unsent events for good.")
        }

        @OptionGroup var target: Target
        @Flag(help: "Instead of dead letters, the events of --event that an outbox has set aside.")
        var unsent: Bool = false

        func run() async throws {
            guard unsent else { return try await target.perform(.discard) }
            guard let event = target.scope.event, target.id == nil else {
                throw AppError.invalid("--unsent needs --event, and takes no ID")
            }
            var count: Int = 0
            try await target.scope.withOutboxes { _, database in
                count += try await Outbox.discardSetAside(of: event, in: database)
            }
            print("Unsent events discarded: \(count)")
        }
    }
}

extension EventAPI.Entry {
    fileprivate var time: String { Date(timeIntervalSince1970: Double(unixMilliseconds) / 1e3).ISO8601Format() }
}

/// Payloads, keys and causes are users' text, which must not control the terminal.
private func plain(_ text: String) -> String { text.components(separatedBy: .controlCharacters).joined(separator: " ") }

func printTable(_ rows: [[String]]) {
    for line in TextTable.lines(rows.map { $0.map(plain) }, textColumns: .max) { print(line) }
}
