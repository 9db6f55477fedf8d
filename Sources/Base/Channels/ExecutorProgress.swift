/// Estimates a thread's queueing delay from its progress between two polls of the watcher.
struct ExecutorProgress {
    /// Jobs that would wait longer than this are stolen. It is a few times the cost of moving a task to another thread;
    /// communicating tasks wait less, and so stay together.
    static let maxQueueDelay = Duration.microseconds(20)

    private var jobsDone: UInt64 = 0

    /// - Parameters:
    ///   - waiting: the length of the thread's queue.
    ///   - jobsDone: the total number of jobs that it has run.
    ///   - elapsed: the time since the last poll.
    /// - Returns: whether to steal some of its jobs.
    mutating func poll(waiting: Int, jobsDone: UInt64, elapsed: Duration) -> Bool {
        let done = jobsDone &- self.jobsDone
        self.jobsDone = jobsDone
        guard waiting > 0 else { return false }
        return done == 0 || elapsed * waiting > Self.maxQueueDelay * Int(clamping: done)
    }
}
