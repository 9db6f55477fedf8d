import ApusHealing
import Foundation
import Logging

/// The audit log of one healer: a line of JSON for each event, in `audit.jsonl` and its predecessor `audit.jsonl.old`.
final class HealerLog: Sendable {
    private struct Line: Encodable {
        let version = 1
        let incident: Int
        let event: Incident.Event
        let causes: [Cause]?
    }

    static let maximumBytes: UInt64 = 8 << 20

    private let path: String
    private let logger: Logger
    private let queue = DispatchQueue(label: "apus.healer.log")

    init(folder: String, logger: Logger) throws(HealerError) {
        (path, self.logger) = ("\(folder)/audit.jsonl", logger)
        do {
            try FileManager.default.createDirectory(
                atPath: folder, withIntermediateDirectories: true, attributes: [.posixPermissions: 0o700])
            try append(Data())
        } catch {
            throw HealerError("cannot write \(path): \(error.localizedDescription)")
        }
    }

    /// Writes the events that `new` has after those of `old`.
    func record(_ new: [Incident], after old: [Incident]) async {
        let lines = new.flatMap { incident in
            let last = old.first { $0.number == incident.number }?.events.last
            return incident.events[(incident.events.lastIndex { $0 == last }.map { $0 + 1 } ?? 0)...].map {
                Line(incident: incident.number, event: $0, causes: $0.kind == .cause ? incident.causes : nil)
            }
        }
        guard !lines.isEmpty else { return }
        for line in lines {
            logger.notice("\(line.event.kind.rawValue): \(line.event.text)", metadata: ["incident": "\(line.incident)"])
        }
        let data = Data(lines.compactMap { try? JSONEncoder.sorted.encode($0) + [0x0A] }.joined())
        await withCheckedContinuation { continuation in
            queue.async { [self] in
                do { try append(data) } catch {
                    logger.error("the healer's audit log was not written", metadata: ["error": "\(error)"])
                }
                continuation.resume()
            }
        }
    }

    private func append(_ data: Data) throws {
        let files = FileManager.default
        if let size = try? files.attributesOfItem(atPath: path)[.size] as? UInt64, size > Self.maximumBytes {
            try? files.removeItem(atPath: path + ".old")
            try files.moveItem(atPath: path, toPath: path + ".old")
        }
        if !files.fileExists(atPath: path) { try Data().write(to: URL(filePath: path)) }
        let file = try FileHandle(forWritingTo: URL(filePath: path))
        defer { try? file.close() }
        try file.seekToEnd()
        try file.write(contentsOf: data)
    }
}
