import ApusStorage
import Foundation
import HeapModule

/// Receives unfinished messages of a group, in order. Dead letters are those of the group's `deadLetters`.
package typealias BacklogVisitor = ([Message], ConsumerGroup) async throws -> Void

extension EmbeddedBroker {
    /// Reads the unfinished and delayed messages and the dead letters of all groups. No consumer may run meanwhile.
    package func export(_ visit: BacklogVisitor) async throws {
        let groups: [ConsumerGroup] = try await topics().flatMap { topic in
            topic.groups.map { ConsumerGroup($0.name, topic: topic.name) }
        }
        for group in groups + groups.compactMap(\.deadLetters) {
            // Delayed messages are read first, so that one that becomes due in between is seen twice instead of never.
            let delayed: [Message] = try await perform { try $0.folder.topic(group.topic).delayed(for: group.name) }
            var next: Int = 0
            while true {
                let page: [Delivery] = try await perform { [next] in
                    try $0.folder.reader(of: group).peek(limit: MessageLimits.maxCredit, from: next)
                }
                guard let last = page.last else { break }
                try await visit(page.map(\.message), group)
                next = last.tag.message + 1
            }
            if !delayed.isEmpty { try await visit(delayed, group) }
        }
    }
}

extension TopicLog {
    fileprivate func delayed(for group: String) throws -> [Message] {
        var found: [Int: StoredMessage] = [:]
        return try state.scheduled.unordered.sorted().compactMap { mark -> Message? in
            if found[mark.offset] == nil, !lostSegments.contains(mark.position.segment) {
                try readScheduled(at: mark, into: &found)
            }
            guard var stored = found[mark.offset], stored.isFor(group) else { return nil }
            stored.message.notBefore = Date(unixTime: mark.time - clockLead)
            return stored.message
        }
    }
}
