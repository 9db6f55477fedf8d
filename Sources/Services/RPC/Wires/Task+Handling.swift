extension Task<Void, Never> {
    /// Starts the handler of a call from its connection's event loop: there until it first waits, or on the global pool.
    static func handling(onEventLoop: Bool, _ body: @escaping @Sendable @concurrent () async -> Void) -> Self {
        onEventLoop ? .immediate(operation: body) : Task(operation: body)
    }
}
