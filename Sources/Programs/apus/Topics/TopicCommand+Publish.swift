import ApusMessaging
import ArgumentParser
import Foundation

extension TopicCommand {
    struct Publish: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "publish", abstract: "Publish one message, and wait until it is on the broker's disk.")
        @Argument(help: "The topic.") var topic: String
        @Argument(help: "The body; without it, all of standard input.") var body: String?
        @Option(help: "Messages with the same key are delivered in order.") var key: String?
        @Option(help: "The message ID, by which consumers detect duplicates (generated).") var id: String?
        @Option(help: "name=value; may be repeated.") var header: [String] = []
        @Option(help: "Deliver it this much later, such as 90s.") var delay: String?
        @OptionGroup var options: TopicOptions

        private struct Receipt: Encodable {
            let id: String
            let offset: Int?
            let durability: String
        }

        func run() async throws {
            let message = try message()
            try await options.run(.write) { broker in
                let receipt = try await broker.publish(message, to: topic)
                let offset = message.notBefore == nil ? receipt.offset : nil
                let position = offset.map { " at offset \($0)" } ?? ""
                return TopicReport(
                    Receipt(id: message.id, offset: offset, durability: "\(receipt.durability)"),
                    text: "Message \(message.id) published\(position) (\(receipt.durability))")
            }
        }

        private func message() throws -> Message {
            let wait = try delay.map { try TopicOptions.duration($0, of: "--delay") }
            var headers: [String: String] = [:]
            for pair in header {
                guard let parts = pair.wholeMatch(of: /(?s)([^=]+)=(.*)/) else {
                    throw CtlFailure.arguments("--header: '\(pair)' is not name=value")
                }
                guard headers.updateValue(String(parts.2), forKey: String(parts.1)) == nil else {
                    throw CtlFailure.arguments("--header: '\(parts.1)' is given twice")
                }
            }
            let message = Message(
                id: id, key: key, body: try body.map { Array($0.utf8) } ?? Self.input(), headers: headers)
            return wait.map(message.delayed) ?? message
        }

        /// Stops at the limit: a pipe may never end.
        private static func input() throws -> [UInt8] {
            let limit = MessageLimits.maxBodyBytes
            let bytes = try FileHandle.standardInput.read(upToCount: limit + 1) ?? Data()
            guard bytes.count <= limit else {
                throw CtlFailure(.error, "standard input is longer than MessageLimits.maxBodyBytes (\(limit))")
            }
            return Array(bytes)
        }
    }
}
