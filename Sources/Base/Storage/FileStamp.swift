import Foundation

/// A value that changes when a file is created, written, replaced, removed or made readable.
package struct FileStamp: Equatable, Sendable {
    private var fields: [Int] = []

    package init(_ path: String) {
        var status = stat()
        guard stat(path, &status) == 0 else { return }
        #if os(Linux)
            let changed = status.st_ctim
        #else
            let changed = status.st_ctimespec
        #endif
        fields = [Int(truncatingIfNeeded: status.st_ino), Int(status.st_size), changed.tv_sec, changed.tv_nsec]
    }
}
