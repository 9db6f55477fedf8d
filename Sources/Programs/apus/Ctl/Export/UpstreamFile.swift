import ApusPrimitives
import Foundation

/// The file that a proxy includes, and the commands that put it into effect.
struct UpstreamFile {
    static let header = "# Written by `apus ctl export`; changes here are overwritten.\n"

    private let url: URL
    private let check: String?
    private let reload: String?

    /// - Throws: `CtlFailure` if the file cannot be written, or was not created by this command.
    init(path: String, check: String?, reload: String?) throws {
        (url, self.check, self.reload) = (URL(filePath: path).resolvingSymlinksInPath(), check, reload)
        guard FileManager.default.isWritableFile(atPath: url.deletingLastPathComponent().path) else {
            throw CtlFailure(.error, "cannot write \(path): its directory is missing or read-only")
        }
        _ = try read()
    }

    /// Empty if there is no file.
    func read() throws -> String {
        guard let attributes = try? FileManager.default.attributesOfItem(atPath: url.path) else { return "" }
        guard attributes[.type] as? FileAttributeType == .typeRegular, let data = try? Data(contentsOf: url) else {
            throw CtlFailure(.error, "\(url.path) is not a readable, regular file")
        }
        guard data.isEmpty || data.starts(with: Self.header.utf8.dropLast()) else {
            throw CtlFailure(.error, "\(url.path) was not written by this command: choose a new file, and include it")
        }
        return String(decoding: data, as: UTF8.self)
    }

    /// Replaces the file, checks it and reloads the proxy. The file stays if only the reload fails: the proxy may not run yet.
    func install(_ text: String, replacing previous: String) async throws {
        try write(text)
        do {
            if let check { try await ShellCommand.run(check) }
        } catch {
            try write(previous)
            throw error
        }
        if let reload { try await ShellCommand.run(reload) }
    }

    private func write(_ text: String) throws {
        do {
            try Data(text.utf8).write(to: url, options: .atomic)
        } catch {
            throw CtlFailure(.error, "cannot write \(url.path): \(ErrorText.reason(error))")
        }
    }
}
