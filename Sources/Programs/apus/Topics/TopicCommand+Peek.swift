import ApusMessaging
import ApusObservability
import ArgumentParser
import Foundation

extension TopicCommand {
    struct Peek: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "peek",
            abstract: "Show the oldest messages that a group has not acknowledged, without consuming them.",
            discussion: "The table shortens bodies; JSON has them whole. RabbitMQ shows only dead letters.")
        @OptionGroup var group: GroupArguments
        @Flag(help: "Show the group's dead letters, and why they failed.") var dead = false
        @Option(help: "The maximum number of messages.") var limit = 10
        @OptionGroup var options: TopicOptions

        func run() async throws {
            try await options.run(.read) { broker in
                let source = try await group.queue(dead: dead, on: broker)
                let messages = try await broker.peek(source, limit: limit).map(PeekedMessage.init)
                return TopicReport(
                    messages, titles: ["offset", "time", "id", "key", "body"] + (dead ? ["reason"] : [])
                ) {
                    $0.cells + (dead ? [$0.reason] : [])
                }
            }
        }
    }
}

private struct PeekedMessage: Encodable {
    private static let maxShownBytes = 48

    let offset: Int?
    let partition: Int
    let time: String
    let id: String
    let key: String?
    let headers: [String: String]
    let body: String?
    /// The body in Base64, which replaces `body` if that is not UTF-8.
    let bodyBase64: Data?

    init(_ delivery: Delivery) {
        let message = delivery.message
        (offset, partition) = (delivery.offset, delivery.partition)
        // A foreign producer may have set any time.
        let milliseconds = Int64(exactly: (delivery.time.timeIntervalSince1970 * 1000).rounded()) ?? 0
        time = Timestamp.text(unixMilliseconds: max(0, milliseconds))
        (id, key, headers) = (message.id, message.key, message.headers)
        body = String(validating: message.body, as: UTF8.self)
        bodyBase64 = body == nil ? Data(message.body) : nil
    }

    var cells: [String] {
        let bytes = bodyBase64 ?? Data((body ?? "").utf8)
        let start = Self.escaped(bytes.prefix(Self.maxShownBytes)) + (bytes.count > Self.maxShownBytes ? "…" : "")
        return [offset?.description ?? "", time, Self.escaped(id.utf8), Self.escaped((key ?? "").utf8), start]
    }

    var reason: String { Self.escaped((headers[Message.reasonHeader] ?? "").utf8) }

    /// Keeps control characters from the terminal.
    private static func escaped(_ bytes: some Sequence<UInt8>) -> String {
        String(GoText.quoted(Data(bytes)).unicodeScalars.dropFirst().dropLast()).replacing(#"\""#, with: "\"")
    }
}
