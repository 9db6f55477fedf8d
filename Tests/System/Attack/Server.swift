import ApusPrimitives
import Foundation

/// A member of the cluster. Its process can be killed and restarted on the same disk.
final class Server: Sendable {
    let number: Int
    let name: String
    private let command: [String]
    private let log: URL
    private let process = Locked<Process?>(nil)
    /// The data directory. It is a separate file system, so that it can be filled.
    let folder: URL
    private let clock: ServerClock

    /// - Parameter generation: the number of removed members that had this number before.
    init(_ number: Int, generation: Int, program: [String], cluster: String, isNew: Bool, lab: Lab, work: URL) throws {
        self.number = number
        name = Self.name(number, generation)
        folder = work.appending(path: name)
        log = work.appending(path: "\(name).log")
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
        try Shell.run("mount", "-t", "tmpfs", "-o", "size=\(Self.diskBytes)", "tmpfs", folder.path)
        clock = try ServerClock(file: work.appending(path: "\(name).clock"))
        let client = "http://\(Lab.address(number)):2379"
        command =
            lab.commandPrefix(number) + clock.environment + program + [
                "--name", name, "--data-dir", folder.appending(path: "data").path, "--listen-client-urls", client,
                "--advertise-client-urls", client, "--listen-peer-urls", Self.peerURL(number),
                "--initial-advertise-peer-urls", Self.peerURL(number), "--initial-cluster", cluster,
                "--initial-cluster-state", isNew ? "new" : "existing", "--heartbeat-interval", "50",
                "--election-timeout", "500",
            ]
    }

    static let diskBytes = 400 << 20

    static func name(_ number: Int, _ generation: Int) -> String { "m\(number)g\(generation)" }

    static func peerURL(_ number: Int) -> String { "http://\(Lab.address(number)):2380" }

    func start() throws {
        let started = try Shell.start(command, output: log)
        process.withLock { $0 = started }
    }

    var hasEnded: Bool { process.withLock { $0?.isRunning != true } }

    func signal(_ signal: Int32) {
        process.withLock { if let process = $0, process.isRunning { _ = kill(process.processIdentifier, signal) } }
    }

    /// Sends SIGKILL, and waits until the process has exited.
    func destroy() {
        signal(SIGKILL)
        process.withLock { $0 }?.waitUntilExit()
    }

    /// Kills the member permanently, and deletes its data.
    func discard() {
        destroy()
        // Unmount lazily: a process that is slow to exit would otherwise keep the disk mounted, and its memory in use.
        _ = try? Shell.run("umount", "--lazy", folder.path)
    }

    /// Sets the offset of the member's wall clock from the real one.
    func moveClock(to seconds: Int64) throws { try clock.move(to: seconds) }

    /// Returns the offset in seconds of the member's reported wall clock from ours, or nil if it reports none.
    func clockOffset() -> Int64? {
        guard
            let page = try? Shell.run(
                "curl", "-sI", "-X", "GET", "-m", "2", "http://\(Lab.address(number)):2379/version"),
            let line = page.split(whereSeparator: \.isNewline).first(where: { $0.lowercased().hasPrefix("date: ") })
        else { return nil }
        let format = DateFormatter()
        format.locale = Locale(identifier: "en_US_POSIX")
        format.dateFormat = "EEE, dd MMM yyyy HH:mm:ss zzz"
        return format.date(from: String(line.dropFirst(6))).map { Int64($0.timeIntervalSinceNow.rounded()) }
    }

    /// Uses up all free space on the disk.
    func fillDisk() throws {
        let filler = folder.appending(path: "filler")
        _ = try? Shell.run("dd", "if=/dev/zero", "of=\(filler.path)", "bs=1M")
    }

    func emptyDisk() throws {
        try? FileManager.default.removeItem(at: folder.appending(path: "filler"))
    }

    /// The last lines of the member's log.
    var logTail: String {
        let text = (try? String(contentsOf: log, encoding: .utf8)) ?? ""
        return text.split(separator: "\n").suffix(15).joined(separator: "\n")
    }
}
