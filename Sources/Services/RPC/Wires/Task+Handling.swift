extension Task<Void, Never> {
    /// Starts a handler's task. With `onEventLoop`, it runs on the calling event loop until it first suspends.
    static func handling(onEventLoop: Bool, _ body: @escaping @Sendable @concurrent () async -> Void) -> Self {
        onEventLoop ? .immediate(operation: body) : Task(operation: body)
    }
}
