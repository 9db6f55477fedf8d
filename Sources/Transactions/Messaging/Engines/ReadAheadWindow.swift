/// Counts the bytes that a group has read ahead, and decides when a key has had its share of them.
///
/// An engine parks such a key: it leaves the key's later messages in the log, and reads them when the earlier ones are finished.
package struct ReadAheadWindow {
    /// The bytes that may still be read ahead. The last messages that were added can make it negative.
    package private(set) var room: Int
    /// The part of the window that is only for messages without a key, and for the first message of each key.
    private let reserve: Int
    private let minWeight: Int
    private var messages: [Int: (key: String?, weight: Int)] = [:]
    private var keyWeights: [String: Int] = [:]

    /// - Parameter minWeight: the minimum number of bytes that a message counts for, which bounds the number of messages.
    package init(bytes: Int, minWeight: Int = 0) {
        room = bytes
        reserve = bytes / 2
        self.minWeight = minWeight
    }

    package func contains(key: String) -> Bool { keyWeights[key] != nil }

    /// Returns whether the key's next message must stay in the log. A key's share shrinks as the window fills.
    package func isFull(for key: String) -> Bool {
        guard let weight = keyWeights[key] else { return false }
        return weight >= (room - reserve) / 8
    }

    package mutating func insert(_ message: Message, at position: Int) {
        let weight: Int = max(message.byteCount, minWeight)
        messages[position] = (message.key, weight)
        room -= weight
        if let key = message.key { keyWeights[key, default: 0] += weight }
    }

    /// - Returns: the message's key; nil if it has none, or is not in the window.
    package mutating func remove(at position: Int) -> String? {
        guard let (key, weight) = messages.removeValue(forKey: position) else { return nil }
        room += weight
        guard let key, let index = keyWeights.index(forKey: key) else { return nil }
        keyWeights.values[index] -= weight
        if keyWeights.values[index] == 0 { keyWeights.remove(at: index) }
        return key
    }
}
