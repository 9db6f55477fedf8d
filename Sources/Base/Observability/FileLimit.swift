import Foundation

/// The limit on open files. Each connection needs one, and the usual soft limit is only 1,024.
package enum FileLimit {
    #if canImport(Glibc)
        private static let resource: Int32 = __rlimit_resource_t(RLIMIT_NOFILE.rawValue)
    #else
        private static let resource: Int32 = RLIMIT_NOFILE
    #endif

    package static var current: Int {
        var limit = rlimit()
        return getrlimit(resource, &limit) == 0 ? Int(clamping: limit.rlim_cur) : 1024
    }

    /// Raises the soft limit to the hard limit, as Go's runtime does.
    package static func raise() {
        var limit = rlimit()
        guard getrlimit(resource, &limit) == 0 else { return }
        #if os(Linux)
            let allowed = limit.rlim_max
        #else
            // The hard limit of macOS is usually infinite, which its setrlimit(2) rules out as a soft limit.
            let allowed = min(limit.rlim_max, rlim_t(OPEN_MAX))
        #endif
        guard limit.rlim_cur < allowed else { return }
        limit.rlim_cur = allowed
        _ = setrlimit(resource, &limit)
    }
}
