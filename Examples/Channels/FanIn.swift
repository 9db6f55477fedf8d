import ApusChannels

/// Merges the messages of two producers in the order of their arrival (Rob Pike's "boring" program).
///
/// - Parameters:
///   - people: two names.
///   - sayings: the number of messages to receive before returning.
func listen(to people: [String], sayings: Int) async throws -> [String] {
    let (left, right) = (Channel<String>(), Channel<String>())
    return try await withThrowingTaskGroup(of: Void.self) { group in
        for (name, mouth) in zip(people, [left, right]) {
            group.addTask {
                for number in 1... { try await mouth.send("\(name) \(number)") }
            }
        }
        var received: [String] = []
        while received.count < sayings {
            let saying = try await select {
                receive(from: left) { $0 }
                receive(from: right) { $0 }
            }
            if let saying { received.append(saying) }
        }
        group.cancelAll()
        return received
    }
}
