import ApusHealing
import ApusJSON
import ApusPrimitives
import ApusRuntime
import ApusStorage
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
    private static let name = "audit.jsonl"
    private static let oldName = "audit.jsonl.old"
    /// The beginning of the first line identifies the file.
    private static let headBytes = 64

    let installation: Installation
    private let logger: Logger
    private let queue = BlockingQueue("apus.healer.log")

    init(folder: String, logger: Logger) throws(HealerError) {
        installation = Installation(directory: folder, advice: "restore it from a backup")
        self.logger = logger
        do {
            try installation.checkAll()
            try FileManager.default.createDirectory(
                atPath: folder, withIntermediateDirectories: true, attributes: [.posixPermissions: 0o700])
            try append(Data())
            installation.folder.makePrivate(Self.name)
            try installation.recordAll(parts)
        } catch let error as InstallationError {
            throw HealerError(error.description)
        } catch {
            let reason = (error as? DiskError)?.description ?? ErrorText.reason(error)
            throw HealerError("cannot write \(folder)/\(Self.name): \(reason)")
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
        let data = Data(lines.compactMap { try? JSONCoding.encode($0) + [0x0A] }.joined())
        await queue.perform { [self] in
            do { try append(data) } catch {
                logger.error("cannot write the healer's audit log", metadata: ["error": "\(ErrorText.describe(error))"])
            }
        }
    }

    private var parts: [Installation.Part] { [.log(Self.name, headBytes: Self.headBytes), .constant(Self.oldName)] }

    private func append(_ data: Data) throws {
        let folder = installation.folder
        var file = try DiskFile(folder.file(Self.name), .readWrite)
        if try file.size() > Self.maximumBytes {
            try file.sync()
            try installation.forget([Self.name, Self.oldName])
            try folder.move(Self.name, to: Self.oldName)
            file = try DiskFile(folder.file(Self.name), .readWrite)
        }
        let size = try file.size()
        try file.write(Array(data), at: size)
        try file.sync()
        guard size < Self.headBytes, !data.isEmpty else { return }
        try folder.sync()
        try installation.add(parts)
    }
}
