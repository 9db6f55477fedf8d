import Foundation

/// The program file and the working directory of a command, as they were at one moment.
///
/// It holds the file open, so the content outlasts a deploy that replaces the file, and only a rollback pays for a copy.
struct ProgramVersion: Sendable {
    private struct Identity: Equatable {
        let path: String
        let directory: String?
        let stamp: Stamp
    }

    private struct Stamp: Equatable {
        let inode: UInt64
        let size: Int
        let modified: [Int]

        init?(_ file: FileHandle) {
            var status = stat()
            guard fstat(file.fileDescriptor, &status) == 0 else { return nil }
            #if os(Linux)
                let time: timespec = status.st_mtim
            #else
                let time: timespec = status.st_mtimespec
            #endif
            inode = UInt64(status.st_ino)
            size = Int(status.st_size)
            modified = [time.tv_sec, time.tv_nsec]
        }
    }

    /// A script can be overwritten in place while it runs, unlike a binary, so one up to this size is kept in memory.
    private static let maxScriptBytes: Int = 1 << 20
    private static let chunkBytes: Int = 1 << 20

    private let identity: Identity
    private let file: FileHandle
    private let script: Data?

    /// Returns nil if the program cannot be read.
    init?(of command: ProcessCommand) {
        var program: ProcessCommand = command
        if let range = command.programInScript { program.program = String(command.arguments[1][range]) }
        guard let url = (try? program.executable()).map({ URL(filePath: $0) }),
            let parent = Self.resolved(url.deletingLastPathComponent().path(percentEncoded: false))
        else { return nil }
        // A link in the last component stays, because a program may depend on the name by which it is called.
        let path: String = "\(parent)/\(url.lastPathComponent)"
        guard let file = Self.open(path), let stamp = Stamp(file) else { return nil }
        identity = Identity(path: path, directory: command.directory.flatMap(Self.resolved), stamp: stamp)
        self.file = file
        let isScript: Bool = stamp.size <= Self.maxScriptBytes && (try? file.read(upToCount: 2)) == Data("#!".utf8)
        script = isScript ? FileManager.default.contents(atPath: path) : nil
    }

    func isSame(as other: ProgramVersion) -> Bool { identity == other.identity && script == other.script }

    /// Whether the content is still available.
    var isIntact: Bool { script != nil || Stamp(file) == identity.stamp }

    /// Returns the path of this version: the original one if that is unchanged, and otherwise a copy in `directory`.
    func restore(in directory: String) throws -> String {
        if Self.open(identity.path).flatMap(Stamp.init) == identity.stamp,
            script == nil || script == FileManager.default.contents(atPath: identity.path)
        {
            return identity.path
        }
        let path: String = "\(directory)/\(URL(filePath: identity.path).lastPathComponent)"
        try FileManager.default.createDirectory(atPath: directory, withIntermediateDirectories: true)
        unlink(path)
        let descriptor: Int32 = Foundation.open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o700)
        guard descriptor >= 0 else { throw DeploymentError.system("cannot write \(path)") }
        let copy = FileHandle(fileDescriptor: descriptor, closeOnDealloc: true)
        if let script {
            try copy.write(contentsOf: script)
        } else {
            try file.seek(toOffset: 0)
            while let chunk = try file.read(upToCount: Self.chunkBytes), !chunk.isEmpty {
                try copy.write(contentsOf: chunk)
            }
        }
        try copy.close()
        return path
    }

    /// Returns `command` with the working directory of this version, and with the program at `path`.
    func applied(to command: ProcessCommand, at path: String) -> ProcessCommand {
        var command: ProcessCommand = command
        command.directory = identity.directory ?? command.directory
        if let range = command.programInScript {
            command.arguments[1].replaceSubrange(range, with: "'\(path.replacing("'", with: #"'\''"#))'")
        } else {
            command.program = path
        }
        return command
    }

    private static func open(_ path: String) -> FileHandle? {
        let descriptor: Int32 = Foundation.open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK)
        return descriptor < 0 ? nil : FileHandle(fileDescriptor: descriptor, closeOnDealloc: true)
    }

    private static func resolved(_ path: String) -> String? {
        guard let text = realpath(path, nil) else { return nil }
        defer { free(text) }
        return String(cString: text)
    }
}

extension ProcessCommand {
    /// The position of the program in a command of the form `sh -c "exec PROGRAM …"`.
    fileprivate var programInScript: Range<String.Index>? {
        guard program == "/bin/sh", arguments.count == 2, arguments[0] == "-c",
            let word = arguments[1].prefixMatch(of: /exec +([A-Za-z0-9_.\/+\-]+)(?: |$)/)?.1
        else { return nil }
        return word.startIndex..<word.endIndex
    }
}
