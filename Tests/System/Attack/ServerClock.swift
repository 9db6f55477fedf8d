import Foundation

/// Shifts the wall clock of a single process. The preloaded library `AttackClock` adds an offset that it reads from a
/// file.
///
/// This affects only programs that get the time from libc, as Apus does. Go programs ask the kernel directly.
struct ServerClock {
    private let file: URL

    /// - Throws: when the file cannot be written.
    init(file: URL) throws {
        self.file = file
        try Data(count: MemoryLayout<Int64>.size).write(to: file)
    }

    /// The prefix that starts a command with the library.
    var environment: [String] {
        ["env", "LD_PRELOAD=\(Self.library.path)", "APUS_CLOCK_FILE=\(file.path)"]
    }

    /// The library, which is built in the same directory as this program.
    private static var library: URL {
        let own = (try? FileManager.default.destinationOfSymbolicLink(atPath: "/proc/self/exe")) ?? ""
        return URL(filePath: own).deletingLastPathComponent().appending(path: "libAttackClock.so")
    }

    /// Sets the offset. It takes effect immediately, because the process has the file mapped.
    func move(to seconds: Int64) throws {
        let handle = try FileHandle(forUpdating: file)
        try handle.write(contentsOf: withUnsafeBytes(of: seconds) { Data($0) })
        try handle.close()
    }
}
