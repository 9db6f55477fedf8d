import ApusMessaging
import ArgumentParser

struct TopicCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "topic", abstract: "Manage the topics and consumer groups of a broker.",
        discussion: """
            These commands talk to the broker in --broker or APUSCTL_BROKER, not to the control plane.

              apus topic declare orders
              apus topic declare orders mail
              apus topic publish orders hello --key 42
              apus topic lag
              apus topic peek orders mail --dead
              apus topic replay orders mail
            """,
        subcommands: [List.self, Lag.self, Peek.self, Publish.self, Replay.self, Declare.self, Seek.self])

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "list", abstract: "List the topics and their groups.")
        @OptionGroup var options: TopicOptions

        func run() async throws {
            try await options.run(.read) { broker in
                TopicReport(try await broker.topics(), titles: ["topic", "partitions", "groups"]) {
                    [$0.name, "\($0.partitions)", $0.groups.map(\.name).joined(separator: ", ")]
                }
            }
        }
    }

    struct Lag: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "lag", abstract: "Show how far behind the groups are.")
        @Argument(help: "Only this topic.") var topic: String?
        @Argument(help: "Only this group.") var group: String?
        @OptionGroup var options: TopicOptions

        private struct Row: Encodable {
            let topic: String
            let group: String
            let lag: Int
            let consumers: Int
            let deadLetters: Int
            let expired: Int
        }

        func run() async throws {
            try await options.run(.read) { broker in
                let titles = ["topic", "group", "lag", "consumers", "dead letters", "expired"]
                return TopicReport(try rows(of: await broker.topics()), titles: titles) { row in
                    [row.topic, row.group] + [row.lag, row.consumers, row.deadLetters, row.expired].map(\.description)
                }
            }
        }

        private func rows(of all: [TopicStatus]) throws -> [Row] {
            let topics = all.filter { topic == nil || $0.name == topic }
            if let topic, topics.isEmpty { throw MessagingError.unknown(topic: topic) }
            let rows = topics.flatMap { topic in
                topic.groups.filter { group == nil || $0.name == group }.map {
                    Row(
                        topic: topic.name, group: $0.name, lag: $0.lag, consumers: $0.consumers,
                        deadLetters: $0.deadLetters, expired: $0.expired)
                }
            }
            if let topic, let group, rows.isEmpty { throw MessagingError.unknown(group: group, topic: topic) }
            return rows
        }
    }
}
