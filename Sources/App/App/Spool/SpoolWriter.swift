import ApusStorage
import Foundation

/// Writes files without syncing them. Each is written as a draft, so that nobody sees a part of it.
///
/// It keeps both directories open, because a `DiskFile` would resolve a whole path in each system call.
final class SpoolWriter {
    private let drafts: Directory
    private let directory: Directory
    private let draft: String = UUID().uuidString

    init(from drafts: DiskFolder, to directory: DiskFolder) throws {
        self.drafts = try Directory(drafts)
        self.directory = try Directory(directory)
    }

    /// Does nothing if there is a file of this name.
    func create(_ entry: SpoolFile) throws(DiskError) {
        defer { unlinkat(drafts.descriptor, draft, 0) }
        try writeDraft(entry.text)
        // A hard link fails where a rename would replace.
        guard linkat(drafts.descriptor, draft, directory.descriptor, entry.name, 0) == 0 || errno == EEXIST else {
            throw directory.error(errno, in: "create", entry.name)
        }
    }

    func replace(_ entry: SpoolFile) throws(DiskError) {
        defer { unlinkat(drafts.descriptor, draft, 0) }
        try writeDraft(entry.text)
        guard renameat(drafts.descriptor, draft, directory.descriptor, entry.name) == 0 else {
            throw directory.error(errno, in: "replace", entry.name)
        }
    }

    private func writeDraft(_ text: [UInt8]) throws(DiskError) {
        let file = openat(drafts.descriptor, draft, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
        guard file >= 0 else { throw drafts.error(errno, in: "open", draft) }
        let written = write(file, text, text.count)
        // A file takes a part of a write only if there is no room for the rest.
        var failure = written == text.count ? 0 : written < 0 ? errno : ENOSPC
        if close(file) != 0, failure == 0 { failure = errno }
        guard failure == 0 else { throw drafts.error(failure, in: "write to", draft) }
    }

    private final class Directory {
        let descriptor: Int32
        private let location: DiskFolder

        init(_ location: DiskFolder) throws(DiskError) {
            let descriptor = open(location.path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
            guard descriptor >= 0 else { throw DiskError(operation: "open", path: location.path, number: errno) }
            self.descriptor = descriptor
            self.location = location
        }

        deinit { close(descriptor) }

        func error(_ number: Int32, in operation: String, _ name: String) -> DiskError {
            DiskError(operation: operation, path: location.file(name), number: number)
        }
    }
}
