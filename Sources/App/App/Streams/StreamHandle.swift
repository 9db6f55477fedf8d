import ApusPrimitives

/// A declared stream, to whose connected clients a handler, job or workflow can send transient messages.
public struct StreamHandle<Output: Codable & Sendable>: Sendable {
    let path: String
    let hasKey: Bool
    let hasMillisecondDates: Bool
    let sender: Locked<TransientSender?>

    /// Sends a message, such as a token or a progress, to the clients that are connected now, on every replica.
    ///
    /// It arrives at most once, and a client that connects or resumes later does not get it. The messages of one task arrive
    /// in order. The call does not wait for them to leave, unless 1,000 or 256 KiB are waiting already.
    ///
    /// - Parameter message: at most 64 KiB as JSON.
    /// - Throws: `AppError` for a larger message, one whose `key` does not match the declaration, or a call in `build`;
    ///   `EncodingError`; `CancellationError`.
    public func send(_ message: StreamMessage<Output>) async throws {
        guard let sender = sender.withLock({ $0 }) else {
            throw AppError("the stream 'GET \(path)' cannot send in `build`, before anything runs")
        }
        try await sender.send(
            row(of: message, maxBytes: TransientSender.maxMessageBytes) { AppError($0) })
    }

    /// - Parameter error: creates the error for a message that the stream cannot send, from the reason.
    func row(of message: StreamMessage<Output>, maxBytes: Int, error: (String) -> any Error) throws -> StreamLog.Row {
        guard (message.key != nil) == hasKey else {
            throw error("a message of the stream 'GET \(path)' must have a key exactly if the stream has one")
        }
        let json: [UInt8] = try ResponseJSON.$hasMillisecondDates.withValue(hasMillisecondDates) {
            try ResponseJSON.encode(message.value)
        }
        guard json.count <= maxBytes else {
            throw error("a message of the stream 'GET \(path)' has \(json.count) bytes; the limit is \(maxBytes)")
        }
        return (try DeclaredStream.channel(of: path, message.key, message.user), String(decoding: json, as: UTF8.self))
    }
}
