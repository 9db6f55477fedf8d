// In Swift 6.3, `Task.immediate` gives its task a record of an executor preference even when there is none, and the
// runtime then locks the task's records each time that an async function of the task returns. These functions create
// the same task without that record. They use the runtime's interface, so other compilers get `Task.immediate`.
#if hasFeature(BuiltinModule) && compiler(<6.4)
    import Builtin

    /// The runtime's `TaskCreateFlags`.
    private enum TaskFlags {
        static let copiesTaskLocals = 1 << 10
        static let inheritsContext = 1 << 11
        static let startsImmediately = 1 << 16
    }

    @_silgen_name("swift_task_immediate")
    private func runUntilSuspension(_ task: Builtin.NativeObject, on executor: Builtin.Executor?)

    private func startTask<Success, Failure>(
        flags: Int, _ operation: @escaping @Sendable @concurrent () async throws -> Success
    ) -> Task<Success, Failure> {
        let task = Builtin.createTask(flags: flags | TaskFlags.startsImmediately, operation: operation).0
        runUntilSuspension(task, on: nil)
        return unsafeBitCast(task, to: Task<Success, Failure>.self)
    }
#endif

extension Task where Failure == any Error {
    /// Runs `operation` in a new task, on this thread until it first suspends, as `Task.immediate` does.
    @usableFromInline
    package static func startImmediately(
        _ operation: @escaping @Sendable @concurrent () async throws -> Success
    ) -> Task {
        #if hasFeature(BuiltinModule) && compiler(<6.4)
            startTask(flags: TaskFlags.copiesTaskLocals | TaskFlags.inheritsContext, operation)
        #else
            immediate(operation: operation)
        #endif
    }
}

extension Task<Void, Never> {
    /// Runs `operation` in a new task, on this thread until it first suspends, as `Task.immediateDetached` does.
    package static func startImmediatelyDetached(_ operation: @escaping @Sendable @concurrent () async -> Void) -> Task
    {
        #if hasFeature(BuiltinModule) && compiler(<6.4)
            startTask(flags: 0, operation)
        #else
            immediateDetached(operation: operation)
        #endif
    }
}
