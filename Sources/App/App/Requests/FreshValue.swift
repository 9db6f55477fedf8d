/// A value that is loaded on demand and cached for a short time, such as the figures of a status page.
public actor FreshValue<Value: Sendable> {
    private let maxAge: Duration
    private let load: @Sendable () async -> Value
    private var last: (value: Value, loaded: ContinuousClock.Instant)?
    private var underway: Task<Value, Never>?

    /// Creates a cache that reuses a value for `maxAge`, counted from the end of its load.
    public init(maxAge: Duration, _ load: @escaping @Sendable () async -> Value) {
        self.maxAge = maxAge
        self.load = load
    }

    /// The cached value, or a new one. Concurrent callers share one load, which their cancellation does not end.
    public var value: Value {
        get async {
            if let last, last.loaded.duration(to: .now) < maxAge { return last.value }
            if let underway { return await underway.value }
            let task = Task { [load] in await load() }
            underway = task
            let value = await task.value
            underway = nil
            last = (value, .now)
            return value
        }
    }
}
