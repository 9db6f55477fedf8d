import ApusPrimitives
import ApusStorage
import Foundation

/// A synced copy of the entries whose own files may not have reached the disk yet.
struct SpoolJournal {
    /// A start reads the whole journal, and emptying the journal syncs the whole file system.
    static let maxBytes: Int = 32 << 20

    private let directory: DiskFolder
    private let file: DiskFile

    init(_ name: String, in directory: DiskFolder) throws {
        self.directory = directory
        file = try DiskFile(directory.file(name), .readWrite, disk: directory.disk)
    }

    /// Adds the entries with one write and one sync. The files of all earlier entries must have been written.
    func append(_ entries: [SpoolFile], maxBytes: Int) throws {
        var writer = ByteWriter(reservingCapacity: entries.reduce(0) { $0 + $1.name.utf8.count + $1.text.count + 16 })
        for entry in entries {
            writer.write(entry.name)
            writer.write(UInt32(entry.text.count))
            writer.write(raw: entry.text)
        }
        var end = try file.size()
        if end >= maxBytes {
            try clear()
            end = 0
        }
        do {
            if end == 0 { try directory.sync() }
            try file.write(DiskFrame.encode(writer.bytes, index: 0), at: end)
            try file.sync()
        } catch {
            // An incomplete frame would hide all later ones.
            try? file.truncate(to: end)
            throw error
        }
    }

    /// Makes the files of all entries durable, and removes the entries.
    func clear() throws {
        try syncFileSystem()
        try file.truncate(to: 0)
        try file.sync()
    }

    /// Visits each entry, and removes what a crash has left of an incomplete write.
    func recover(_ visit: (SpoolFile) throws -> Void) throws {
        var frames = try FrameReader(file)
        while case .frame(let frame) = try frames.next() {
            var reader = ByteReader(frame.payload)
            while reader.remaining > 0 {
                let name = try reader.readString()
                let length = try reader.read(UInt32.self)
                try visit(SpoolFile(name: name, text: Array(reader.read(raw: Int(length)))))
            }
        }
        if try frames.offset < file.size() { try file.truncate(to: frames.offset) }
    }

    private func syncFileSystem() throws(DiskError) {
        // Only Linux has `syncfs`, and Swift's Glibc module leaves it out.
        guard let address = dlsym(nil, "syncfs") else { return sync() }
        let syncfs = unsafeBitCast(address, to: (@convention(c) (Int32) -> Int32).self)
        let descriptor = open(directory.path, O_RDONLY | O_CLOEXEC)
        defer { if descriptor >= 0 { close(descriptor) } }
        guard descriptor >= 0, syncfs(descriptor) == 0 else {
            throw DiskError(operation: DiskError.sync, path: directory.path, number: errno)
        }
    }
}
