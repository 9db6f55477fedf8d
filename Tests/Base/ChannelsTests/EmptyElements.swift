public import ApusChannels

/// Uses channels whose elements have size zero. `OptimisedBuildTests` also compiles this file on its own.
public enum EmptyElements {
    struct Empty {}
    struct Token: ~Copyable {}
    enum Single { case only }

    /// Returns the number of elements that arrived, for each type.
    public static func counts() async throws -> [Int] {
        try await [count {}, count { Empty() }, count { Token() }, count { Single.only }]
    }

    public static func drain(_ signals: Channel<Void>, _ done: Channel<Never>, _ news: Broadcast<Void>) async throws {
        for try await _ in signals { try await news.publish(()) }
        _ = try await done.receive()
    }

    private static func count<Element: ~Copyable & Sendable>(_ make: () -> Element) async throws -> Int {
        let channel = Channel<Element>(capacity: 4)
        try await channel.send(make())
        try await channel.sender.send(make())
        _ = channel.trySend(make())
        try await select { send(make(), to: channel) {} }
        var count = try await select {
            receive(from: channel) { $0 == nil ? 0 : 1 }
            otherwise { 0 }
        }
        if try await channel.receive() != nil { count += 1 }
        if try await channel.receiver.receive() != nil { count += 1 }
        if !channel.tryReceive().isEmpty { count += 1 }
        return count
    }
}
