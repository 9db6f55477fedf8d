import ApusPrimitives
import Foundation

/// Keeps `exit` from destroying the libraries behind libpq while a thread still uses them, which crashes the process.
///
/// Such a thread cannot be stopped or awaited: it may be connecting to a server that does not respond.
enum ExitGuard {
    private struct State {
        var connecting: Int = 0
        var isExiting: Bool = false
    }

    /// OpenSSL's `OPENSSL_INIT_NO_ATEXIT`.
    private static let noCleanup: UInt64 = 0x0008_0000
    private static let state: Locked<State> = Locked(State())

    /// Call it after loading libpq. Exit handlers run in reverse order, so this one then precedes those of the libraries.
    static func install(for library: UnsafeMutableRawPointer) {
        // Established connections use OpenSSL too, and so does the end of their threads.
        if let address = dlsym(library, "OPENSSL_init_crypto") {
            _ = unsafeBitCast(address, to: (@convention(c) (UInt64, UnsafeRawPointer?) -> Int32).self)(noCleanup, nil)
        }
        #if canImport(Glibc)
            on_exit({ status, _ in ExitGuard.exitNowIfConnecting(status) }, nil)
        #endif
    }

    /// Runs `body`, which may use Kerberos, LDAP or the resolver. Returns nil if the process is exiting.
    static func connecting(_ body: () -> LibPQ.Handle?) -> LibPQ.Handle? {
        let isExiting: Bool = state.withLock { state in
            state.connecting += 1
            return state.isExiting
        }
        defer { state.withLock { $0.connecting -= 1 } }
        return isExiting ? nil : body()
    }

    private static func exitNowIfConnecting(_ status: Int32) {
        let isConnecting: Bool = state.withLock { state in
            state.isExiting = true
            return state.connecting > 0
        }
        guard isConnecting else { return }
        fflush(nil)
        _exit(status)
    }
}
