import Foundation
import NIOPosix

/// Remembers since when queued mails have been failing, for all instances and across restarts.
///
/// Each has an empty file in `mail/.delayed/`, with that time as its modification time. The files are not synced, and
/// write errors are ignored: a lost one only keeps a mail for longer, and a full disk must not stop the queue.
struct MailDelays: Sendable {
    /// The name that stands for a failure of the whole queue.
    static let outage: String = "outage"

    private let directory: URL
    private let queue: URL

    init(_ spools: MailSpools) {
        directory = spools.directory.appending(path: ".delayed")
        queue = spools.directory.appending(path: "outgoing")
    }

    /// Records a failure, and returns the seconds since the first one.
    @discardableResult
    func record(_ name: String, at now: Date) async throws -> Double {
        try await NIOThreadPool.singleton.runIfActive {
            // A time in the future is left from a clock that was ahead.
            if let first = start(of: name), first <= now { return now.timeIntervalSince(first) }
            let file: URL = directory.appending(path: name)
            try? FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
            try? Data().write(to: file)
            try? FileManager.default.setAttributes([.modificationDate: now], ofItemAtPath: file.path)
            return 0
        }
    }

    func clear(_ name: String) async throws {
        _ = try await NIOThreadPool.singleton.runIfActive { unlink(directory.appending(path: name).path) }
    }

    /// Returns the seconds of the longest current delay, and forgets the mails that have left the queue.
    func longest(at now: Date) async throws -> Double {
        try await NIOThreadPool.singleton.runIfActive {
            var earliest: Date = now
            for name in (try? FileManager.default.contentsOfDirectory(atPath: directory.path)) ?? [] {
                if name == Self.outage || FileManager.default.fileExists(atPath: queue.appending(path: name).path) {
                    earliest = min(earliest, start(of: name) ?? now)
                } else {
                    unlink(directory.appending(path: name).path)
                }
            }
            return now.timeIntervalSince(earliest)
        }
    }

    private func start(of name: String) -> Date? {
        let path: String = directory.appending(path: name).path
        return (try? FileManager.default.attributesOfItem(atPath: path))?[.modificationDate] as? Date
    }
}
