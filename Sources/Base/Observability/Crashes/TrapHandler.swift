import Foundation
import Synchronization

/// Records a trap for the `CrashScope` of its thread, and then lets the process die as it would have, with its backtrace.
///
/// The signal handler only wakes a thread that does the writing, since that needs locks and memory which the trapped thread may
/// hold. `kill -9` and the out-of-memory killer never get here, so they are never counted.
enum TrapHandler {
    private static let signals: KeyValuePairs<Int32, String> = [
        SIGILL: "SIGILL", SIGTRAP: "SIGTRAP", SIGSEGV: "SIGSEGV", SIGBUS: "SIGBUS", SIGFPE: "SIGFPE",
        SIGABRT: "SIGABRT",
    ]
    /// The process dies after this time, whether or not the crash has been recorded.
    private static let timeout: DispatchTimeInterval = .seconds(3)
    private static let maxMessageCharacters: Int = 400
    /// The size of the signal stack, which the backtracer's handler uses too. Untouched pages cost no memory.
    private static let stackBytes: Int = 256 * 1024

    // Safe: `install` fills `previous` before it installs the handler. Only the thread that sets `hasTrapped` writes `trap`,
    // and the recording thread reads it after `trapped` was signalled.
    private final class State: @unchecked Sendable {
        /// The previous handlers, indexed by signal number.
        let previous: UnsafeMutablePointer<sigaction> = .allocate(capacity: 32)
        let hasTrapped: Atomic<Bool> = Atomic(false)
        let trapped = DispatchSemaphore(value: 0)
        let recorded = DispatchSemaphore(value: 0)
        var trap: (scope: CrashScope, signal: Int32, message: UnsafePointer<CChar>?)?
    }

    private static let state = State()

    /// The thread-local key of each thread's signal stack. Creating the key installs the handler.
    private static let stackKey: pthread_key_t = {
        install()
        var key = pthread_key_t()
        pthread_key_create(&key) { memory in
            var stack = stack_t()
            sigaltstack(nil, &stack)
            stack.ss_flags = Int32(SS_DISABLE)
            if stack.ss_sp == memory { sigaltstack(&stack, nil) }
            free(memory)
        }
        return key
    }()

    /// Installs the handler once, and gives this thread a stack on which it can run after a stack overflow.
    static func prepare() {
        guard pthread_getspecific(stackKey) == nil, let memory = malloc(stackBytes) else { return }
        pthread_setspecific(stackKey, memory)
        var stack = stack_t()
        sigaltstack(nil, &stack)
        guard stack.ss_flags & Int32(SS_DISABLE) != 0 else { return }
        stack.ss_sp = memory
        stack.ss_size = stackBytes
        stack.ss_flags = 0
        sigaltstack(&stack, nil)
    }

    private static func install() {
        Thread.detachNewThread { [state] in
            state.trapped.wait()
            if let trap = state.trap { trap.scope.record(cause(trap.signal, trap.message), true) }
            state.recorded.signal()
        }
        // Initialize these now, because their first use allocates, which the signal handler must not do.
        _ = (CrashScope.current, timeout)
        var action = sigaction()
        action.sa_flags = SA_SIGINFO | SA_ONSTACK
        #if os(Linux)
            action.__sigaction_handler.sa_sigaction = { TrapHandler.handle($0, code: $1?.pointee.si_code ?? 0, $2) }
        #else
            action.__sigaction_u.__sa_sigaction = { TrapHandler.handle($0, code: $1?.pointee.si_code ?? 0, $2) }
        #endif
        for (signal, _) in signals { sigaction(signal, &action, state.previous + Int(signal)) }
    }

    private static func handle(_ signal: Int32, code: Int32, _: UnsafeMutableRawPointer?) {
        // A signal from `kill`, such as that of a watchdog, reaches an arbitrary thread.
        let wasSent: Bool = code == Int32(SI_USER)
        if !wasSent, let scope = CrashScope.current, !state.hasTrapped.exchange(true, ordering: .acquiringAndReleasing)
        {
            state.trap = (scope, signal, fatalErrorMessage)
            state.trapped.signal()
        }
        if state.hasTrapped.load(ordering: .acquiring) {
            _ = state.recorded.wait(timeout: .now() + timeout)
            state.recorded.signal()
        }
        sigaction(signal, state.previous + Int(signal), nil)
        // A faulting instruction runs again after the return, and so reaches the previous handler with its own details.
        if wasSent || code < 0 || signal == SIGABRT || signal == SIGTRAP { raise(signal) }
    }

    private static var fatalErrorMessage: UnsafePointer<CChar>? {
        #if os(Linux)
            fatalErrorMessageBuffer().pointee
        #else
            nil
        #endif
    }

    private static func cause(_ signal: Int32, _ message: UnsafePointer<CChar>?) -> String {
        let name: String = signals.first { $0.key == signal }?.value ?? "signal \(signal)"
        guard let text = message.map({ String(cString: $0) }) else { return name }
        // The runtime appends each message to the earlier ones, and frees none.
        return "\(name): \(text.split(whereSeparator: \.isNewline).joined(separator: " ").suffix(maxMessageCharacters))"
    }
}

#if os(Linux)
    /// Returns the buffer in which the runtime keeps the text of a `fatalError` for the backtracer.
    @_silgen_name("swift_getFatalErrorMessageBuffer")
    private func fatalErrorMessageBuffer() -> UnsafePointer<UnsafePointer<CChar>?>
#endif
