/// The pure state that tracks which of an executor's threads work, sleep or watch.
///
/// While some threads work, one idle thread may be the watcher, which polls for jobs that wait too long. A working
/// thread asks for a watcher only once it enqueues a job that could be stolen (`needWatcher`), so that a single job on
/// an idle executor costs a single wake-up.
struct ExecutorRoster {
    enum Role: Equatable {
        /// Becomes `sleeping` or `watching` when it finds no more work.
        case working
        /// Becomes `working` when it is woken or finds work, or `watching` when a watcher is needed.
        case sleeping
        /// Becomes `working` in the same way, or `sleeping` when no thread is working.
        case watching
    }

    private(set) var roles: [Role]
    /// A stack, because the thread that fell asleep last has the warmest caches.
    private var sleepers: [Int] = []
    private var watcher: Int?

    init(threads: Int) {
        roles = Array(repeating: .working, count: threads)
    }

    /// The number of idle threads, including the watcher.
    var resting: Int { sleepers.count + (watcher == nil ? 0 : 1) }

    private var working: Int { roles.count - resting }

    /// Records that a working thread found no work, and returns its new role.
    mutating func rest(_ thread: Int) -> Role {
        roles[thread] = .sleeping
        if working > 0, watcher == nil {
            watcher = thread
            roles[thread] = .watching
        } else {
            sleepers.append(thread)
        }
        return roles[thread]
    }

    /// Records that the watcher found nothing to steal, and returns its new role.
    mutating func keepWatch(_ thread: Int) -> Role {
        if watcher == thread, working == 0 {
            watcher = nil
            sleepers.append(thread)
            roles[thread] = .sleeping
        }
        return roles[thread]
    }

    /// Chooses an idle thread for new work.
    ///
    /// - Returns: the thread to wake, which is now `working`.
    mutating func wake() -> Int? {
        guard let thread = sleepers.popLast() ?? watcher else { return nil }
        if watcher == thread { watcher = nil }
        roles[thread] = .working
        return thread
    }

    /// Records that an idle thread found work by itself.
    ///
    /// - Returns: the thread to wake as the new watcher.
    mutating func work(_ thread: Int) -> Int? {
        guard roles[thread] != .working else { return nil }
        sleepers.removeAll { $0 == thread }
        if watcher == thread { watcher = nil }
        roles[thread] = .working
        return needWatcher()
    }

    /// Appoints a watcher if there is none, because a working thread has enqueued a job that another could steal.
    ///
    /// - Returns: the thread to wake as the new watcher.
    mutating func needWatcher() -> Int? {
        guard watcher == nil, let thread = sleepers.popLast() else { return nil }
        watcher = thread
        roles[thread] = .watching
        return thread
    }
}
