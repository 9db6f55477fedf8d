import ApusRPC

/// The calling side of an authenticated connection to a site.
protocol LinkTransport: Sendable {
    var client: FrameClient { get }

    /// Sends `message`, which holds a method's name and input. Returns the result, encoded by `LinkMessage.response`.
    ///
    /// - Throws: a `Problem` 413 (too large) or 504 (timeout); `LinkFailure`; `CancellationError`.
    func send(_ message: [UInt8]) async throws -> [UInt8]
}

extension FrameSettings {
    /// The RPC settings for calling another site. The message limit is high because `CRDTStore` replicates each value
    /// in a single response, and merging writes from several sites can make a value very large.
    static var ofLinkClient: FrameSettings {
        var settings = FrameSettings()
        settings.maxMessageBytes = 64 << 20
        return settings
    }
}
