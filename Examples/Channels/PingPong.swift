import ApusChannels

/// Two tasks pass a ball over two unbuffered channels, so each send waits for the other task.
///
/// - Returns: the number of strokes.
func playPingPong(rounds: Int) async throws -> Int {
    let (there, back) = (Channel<Int>(), Channel<Int>())
    async let partner: Void = returnEachBall(from: there.receiver, to: back.sender)
    var touches = 0
    for _ in 0..<rounds {
        try await there.send(touches + 1)
        touches = try await back.receive() ?? touches
    }
    there.close()
    try await partner
    return touches
}

private func returnEachBall(from there: Channel<Int>.Receiver, to back: Channel<Int>.Sender) async throws {
    for try await touches in there { try await back.send(touches + 1) }
    back.close()
}
