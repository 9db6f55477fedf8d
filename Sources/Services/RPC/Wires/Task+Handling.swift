extension Task<Void, Never> {
    /// Starts a handler's task. If `onEventLoop` is true, `body` runs on the calling event loop until it suspends.
    static func handling(onEventLoop: Bool, _ body: @escaping @Sendable @concurrent () async -> Void) -> Self {
        onEventLoop ? .immediate(operation: body) : Task(operation: body)
    }
}
