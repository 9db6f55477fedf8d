/// The calls by which the console reads and operates the events of a component, through its private port.
package enum EventAPI {
    /// Takes a `Selection` and returns a `Listing`.
    package static let listPath: String = "/internal/apus/events/list"
    /// Takes a `Request` and returns an array with the number of affected dead letters.
    package static let actionPath: String = "/internal/apus/events/action"
    /// The control plane stores the token of each subscribing component under this prefix and the component's name.
    package static let componentPrefix: String = "apus/events/components/"

    package enum Action: String, Sendable, Codable, CaseIterable {
        case replay, discard
    }

    package struct Selection: Sendable, Codable {
        /// The names of the topics; empty for all.
        package var events: [String]
        /// The ID of one message; nil for all dead letters.
        package var id: String?

        package init(events: [String] = [], id: String? = nil) {
            self.events = events
            self.id = id
        }
    }

    package struct Request: Sendable, Codable {
        package let action: Action
        package let selection: Selection
        package let author: String
        package let reason: String

        package init(_ action: Action, _ selection: Selection, author: String, reason: String) {
            self.action = action
            self.selection = selection
            self.author = author
            self.reason = reason
        }
    }

    /// One consumer group on one broker.
    package struct Queue: Sendable, Codable {
        package let broker: String
        package let event: String
        package let status: TopicStatus.Group
        /// False if this version of the application has no such subscription.
        package let isSubscribed: Bool

        package init(broker: String, event: String, status: TopicStatus.Group, isSubscribed: Bool) {
            self.broker = broker
            self.event = event
            self.status = status
            self.isSubscribed = isSubscribed
        }

        package var note: String { isSubscribed ? "" : "this version does not read it" }
    }

    /// A dead letter, or a message that waits in its queue.
    package struct Entry: Sendable, Codable {
        package let subscriber: String
        package let event: String
        package let id: String
        package let key: String?
        package let unixMilliseconds: Int64
        /// The reason why the message is a dead letter; nil if it is still queued.
        package let cause: String?
        /// Nil unless the selection has an ID.
        package let payload: String?

        package init(_ delivery: Delivery, of queue: Queue, isDead: Bool, hasPayload: Bool) {
            subscriber = queue.status.name
            event = queue.event
            id = delivery.message.id
            key = delivery.message.key
            unixMilliseconds = Int64(delivery.time.unixTime)
            cause = isDead ? delivery.message.headers[Message.reasonHeader] ?? "unknown" : nil
            payload = hasPayload ? delivery.message.text : nil
        }
    }

    package struct Listing: Sendable, Codable {
        package var queues: [Queue] = []
        package var entries: [Entry] = []
        /// One sentence for each broker or queue that could not be read.
        package var gaps: [String] = []

        package init() {}
    }
}
