import Foundation
import TestSupport

/// Debian's package `etcd-server`, unpacked into a temporary directory. Its service runs as it would under systemd.
final class InstalledPackage {
    struct Failure: Error, CustomStringConvertible {
        let description: String
    }

    /// Whether this system uses Debian packages.
    static let isPossible = FileManager.default.fileExists(atPath: "/usr/bin/apt-get")

    let folder: TemporaryDirectory
    let unit: ServiceUnit
    let endpoint: String
    /// The path of `/usr/bin/etcd` within the directory.
    let program: String
    /// The package's data directory.
    let data: String
    private let etcd: String

    /// Unpacks the package, and adds free ports and a data directory to its environment file as an administrator would.
    init() async throws {
        folder = try TemporaryDirectory()
        let archive = try Self.archive()
        _ = try await Command("dpkg-deb", ["-x", archive, folder.path]).end(0)
        unit = try ServiceUnit(folder.file("lib/systemd/system/etcd.service"))
        let ports = try await freePorts(2)
        endpoint = "http://127.0.0.1:\(ports[0])"
        program = folder.file("usr/bin/etcd")
        etcd = folder.file("usr/bin/etcd.dpkg")
        data = folder.file("var/lib/etcd/default")
        try FileManager.default.createDirectory(atPath: folder.file("var/lib/etcd"), withIntermediateDirectories: true)
        let settings = """
            ETCD_DATA_DIR="\(data)"
            ETCD_LISTEN_CLIENT_URLS="\(endpoint)"
            ETCD_ADVERTISE_CLIENT_URLS="\(endpoint)"
            ETCD_LISTEN_PEER_URLS="http://127.0.0.1:\(ports[1])"
            ETCD_INITIAL_ADVERTISE_PEER_URLS="http://127.0.0.1:\(ports[1])"

            """
        let file = folder.file("etc/default/etcd")
        try (String(contentsOfFile: file, encoding: .utf8) + settings).write(
            toFile: file, atomically: true, encoding: .utf8)
    }

    /// Returns the path in `ETCD_SERVER_DEB`, or else that of the package that `scripts/prepare test` fetched.
    private static func archive() throws -> String {
        let environment = ProcessInfo.processInfo.environment
        let cache = environment["XDG_CACHE_HOME"] ?? "\(NSHomeDirectory())/.cache"
        let path = environment["ETCD_SERVER_DEB"] ?? "\(cache)/apus/etcd-server.deb"
        guard FileManager.default.fileExists(atPath: path) else {
            throw Failure(
                description: "there is no \(path): `scripts/prepare test` fetches it, or ETCD_SERVER_DEB names it")
        }
        return path
    }

    /// Replaces `/usr/bin/etcd` with Apus.
    func replaceProgram() throws {
        try FileManager.default.moveItem(atPath: program, toPath: etcd)
        try FileManager.default.createSymbolicLink(
            atPath: program, withDestinationPath: BuiltProgram.url("apus").path(percentEncoded: false))
    }

    func bringProgramBack() throws {
        try FileManager.default.removeItem(atPath: program)
        try FileManager.default.moveItem(atPath: etcd, toPath: program)
    }

    /// Starts the command of the unit.
    func command(_ more: [String: String] = [:]) throws -> Command {
        let environment = try unit.environment(in: folder.path).merging(more) { $1 }
        let words = unit.command(environment)
        return try Command(folder.path + words[0], Array(words.dropFirst()), environment: environment)
    }

    /// Starts the service as `systemctl start etcd` does, and returns when it reports readiness.
    func start() async throws -> Command {
        let socket = try NoticeSocket(folder.file("notify"))
        defer { try? FileManager.default.removeItem(atPath: socket.name) }
        let service = try command(["NOTIFY_SOCKET": socket.name])
        var notice: String?
        try await eventually {
            guard service.isRunning else { throw Failure(description: "it ended: \(service.errors.suffix(2_000))") }
            notice = socket.next()
            return notice != nil
        }
        guard notice == "READY=1" else { throw Failure(description: "it says \(notice ?? "")") }
        return service
    }

    /// Runs a command line as an administrator types it, with the service's tools on the path.
    func shell(_ line: String) async throws -> String {
        let apus = try BuiltProgram.url("apus").deletingLastPathComponent().path(percentEncoded: false)
        return try await Command(
            "sh", ["-ec", line],
            environment: ["ETCDCTL_API": "3", "ETCDCTL_ENDPOINTS": endpoint, "PATH": "\(apus):/usr/bin:/bin"]
        ).end(0).output
    }
}
