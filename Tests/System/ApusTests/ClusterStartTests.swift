import Foundation
import Logging
import TestSupport
import Testing

@testable import ApusControlPlane

/// Tests how a member validates its settings and its data directory before it starts to serve.
@Suite("How a member starts") struct ClusterStartTests {
    private let logger = Logger(label: "test")

    private func settings(_ folder: TemporaryDirectory, _ cluster: [String], at advertised: [String])
        -> ControlPlaneSettings
    {
        var settings = ControlPlaneSettings(dataFolder: folder.file("data"))
        settings.initialCluster = cluster.enumerated().map { .init(name: $0 == 0 ? "default" : "n\($0)", peerURL: $1) }
        settings.initialAdvertisePeerURLs = advertised
        return settings
    }

    private func startError(_ settings: ControlPlaneSettings) async -> String {
        do {
            _ = try await ClusterPlan.make(settings, timeout: .zero, logger: logger)
            return "it started"
        } catch { return "\(error)" }
    }

    // MARK: Addresses

    @Test(
        "URLs that resolve to the same address are equal",
        arguments: [
            ("http://10.0.0.1:2380", "http://node1:2380", true), ("http://node1:2380", "HTTP://NODE1:2380", true),
            ("http://node1:2380", "http://node1.:2380", true), ("http://localhost:2380", "http://127.0.0.1:2380", true),
            ("http://[::1]:2380", "http://[0:0:0:0:0:0:0:1]:2380", true),
            ("http://[::1]:2380", "http://localhost:2380", true),
            ("http://[::FFFF:10.0.0.1]:2380", "http://10.0.0.1:2380", true),
            ("http://alias:2380", "http://node1:2380", true), ("http://10.0.0.2:2380", "http://node1:2380", false),
            ("http://10.0.0.1:2381", "http://node1:2380", false), ("https://10.0.0.1:2380", "http://node1:2380", false),
            ("unix://a", "unix://a", true), ("unix://a", "unix://A", false),
        ])
    func addresses(one: String, other: String, areSame: Bool) async throws {
        let names = ["node1": "10.0.0.1", "alias": "10.0.0.1"]
        let addresses = PeerAddresses(timeout: .zero, logger: logger) { name in
            try names[name].map { [$0, "fe80::1"] } ?? { throw PeerAddresses.Unknown(description: name) }()
        }
        for (one, other) in [(one, other), (other, one)] {
            #expect(try await addresses.position(of: [one], in: [[other]]) == (areSame ? 0 : nil))
            let more = "http://10.0.0.9:1"
            #expect(try await addresses.position(of: [one, more], in: [[one], [more, other]]) == (areSame ? 1 : nil))
        }
    }

    @Test(
        "A server binds the same address as a Go program",
        arguments: [
            ("http://localhost:1", "127.0.0.1:1"), ("http://LOCALHOST:1", "127.0.0.1:1"),
            ("http://127.0.0.1:1", "127.0.0.1:1"), ("http://[::1]:1", "[::1]:1"), ("unix:///run/a", "/run/a"),
        ])
    func listening(url: String, bound: String) throws {
        #expect(try ServiceURL(url).listeningAuthority() == bound)
    }

    @Test("0.0.0.0 means all addresses, unless another URL covers IPv6")
    func allAddresses() throws {
        let all = try ServiceURL("http://0.0.0.0:1")
        #expect(["[::]:1", "0.0.0.0:1"].contains(all.listeningAuthority(beside: [all])))
        #expect(try all.listeningAuthority(beside: [all, ServiceURL("http://[::]:1")]) == "0.0.0.0:1")
    }

    @Test("A brief outage of the name server is tolerated, and a lasting one is reported")
    func nameServer() async throws {
        let asked = NameServer(silentFor: 2)
        let patient = PeerAddresses(timeout: .seconds(60), logger: logger) { try await asked.addresses($0) }
        #expect(try await patient.position(of: ["http://10.0.0.1:1"], in: [["http://node1:1"]]) == 0)
        #expect(await asked.questions == 3)
        let hasty = PeerAddresses(timeout: .zero, logger: logger) { _ in
            throw PeerAddresses.Unknown(description: "away")
        }
        // URLs with the same spelling need no lookup.
        #expect(try await hasty.position(of: ["http://node1:1"], in: [["http://node1:1"]]) == 0)
        let error = await #expect(throws: ControlPlaneError.self) {
            _ = try await hasty.position(of: ["http://10.0.0.1:1"], in: [["http://node1:1"]])
        }
        #expect(error?.message.hasPrefix("node1 cannot be resolved") == true)
    }

    private actor NameServer {
        private(set) var questions = 0
        private let silentFor: Int

        init(silentFor: Int) { self.silentFor = silentFor }

        func addresses(_ name: String) throws -> Set<String> {
            questions += 1
            guard questions > silentFor else { throw PeerAddresses.Unknown(description: "away") }
            return ["10.0.0.1"]
        }
    }

    @Test("The system resolves localhost, which etcd's flags often contain")
    func lookUp() async throws {
        #expect(try await PeerAddresses.lookUp("localhost").contains("127.0.0.1"))
        await #expect(throws: PeerAddresses.Unknown.self) { _ = try await PeerAddresses.lookUp("") }
    }

    @Test("A member must advertise the URL that the member list has for it")
    func membership() async throws {
        let folder = try TemporaryDirectory()
        let one = "http://127.0.0.1:2380"
        #expect(
            await startError(settings(folder, ["http://127.0.0.1:1"], at: [one]))
                == "--initial-advertise-peer-urls: \(one) does not match \"default\" in --initial-cluster: http://127.0.0.1:1"
        )
        #expect(
            await startError(settings(folder, [one, "http://localhost:2380"], at: [one]))
                == "--initial-cluster: http://localhost:2380 is given for both 'default' and 'n1'")
        var stranger = settings(folder, [one], at: [one])
        stranger.name = "b"
        #expect(
            await startError(stranger)
                == "--initial-cluster: couldn't find local name \"b\" in the initial cluster configuration (default): "
                + "--name must be one of them")
        var alone = settings(folder, [one], at: [one])
        alone.isNew = false
        #expect(await startError(alone).hasSuffix("is a disk not mounted? To create an empty store, set it to new"))
        #expect(await startError(settings(folder, ["http://LOCALHOST:2380"], at: [one])) == "it started")
        // The directory now has a member's data, so the flags for the initial cluster are ignored.
        #expect(await startError(stranger) == "it started")
    }

    // MARK: Data

    private func make(_ paths: [String], in folder: TemporaryDirectory) throws {
        for path in paths {
            let url = folder.url.appending(path: path)
            try FileManager.default.createDirectory(
                at: url.deletingLastPathComponent(), withIntermediateDirectories: true)
            try Data("x".utf8).write(to: url)
        }
    }

    @Test(
        "Existing data that a new member would ignore prevent its start",
        arguments: [
            (["data/member/snap/db", "data/member/wal/0.wal"], "has the data of etcd"),
            (["data/member/snap/db", "wal/0.wal"], "wal has the data of etcd"),
            // Part of the data is on a disk that is not mounted.
            (["data/member/wal/0.wal"], "has part of the data of etcd, but the database"),
            (["wal/0.wal"], "wal has part of the data of etcd"),
            (["data/member/snap/0.snap"], "/member/snap/db, is missing"),
            (["data/proxy/cluster"], "belongs to an etcd proxy"),
            (["data/member/log-0000000000000001"], "which identifies the member, is missing"),
            (["data/default/member/snap/db"], "data/default has: use that as --data-dir"),
            (["data/default/identity", "data/default/member/log-1"], "data/default has: use that as --data-dir"),
            (["member/snap/db"], " has: use that as --data-dir"),
            // The operator has moved the data aside, but has not restored them yet.
            (["data.etcd/member/snap/db"], "with etcd stopped: apus ctl snapshot restore "),
        ])
    func foreignData(files: [String], words: String) async throws {
        let folder = try TemporaryDirectory()
        try make(files, in: folder)
        var settings = ControlPlaneSettings(dataFolder: folder.file("data"))
        settings.formerLogFolder = folder.file("wal")
        let message = await startError(settings)
        #expect(message.contains(words), "\(message)")
        #expect(!message.contains("\n"))
        settings.isNew = false
        #expect(await self.startError(settings) == message, "it does not join either")
        #expect(!FileManager.default.fileExists(atPath: folder.file("data/identity")))
    }

    @Test("Directories without existing data are accepted, also through a link")
    func unusedDirectories() async throws {
        let folder = try TemporaryDirectory()
        try make(["data/lost+found/.keep", "data/.touch", "disk/.keep"], in: folder)
        try FileManager.default.removeItem(atPath: folder.file("disk/.keep"))
        try FileManager.default.createSymbolicLink(
            atPath: folder.file("data/member"), withDestinationPath: folder.file("disk"))
        #expect(await startError(ControlPlaneSettings(dataFolder: folder.file("data"))) == "it started")
        #expect(FileManager.default.fileExists(atPath: folder.file("disk/snap")), "the guard against etcd")

        // The disk is missing at the next start.
        try FileManager.default.removeItem(atPath: folder.file("disk"))
        let missing = await startError(ControlPlaneSettings(dataFolder: folder.file("data")))
        #expect(missing.contains("data/member"), "\(missing)")
        try FileManager.default.createDirectory(atPath: folder.file("disk"), withIntermediateDirectories: false)
        let empty = await startError(ControlPlaneSettings(dataFolder: folder.file("data")))
        #expect(empty.contains("data/member, is missing: is a disk not mounted?"), "\(empty)")
    }

    @Test("Data from an earlier migration are not mistaken for newer ones")
    func secondMove() async throws {
        let folder = try TemporaryDirectory()
        try make(["data/member/snap/db", "data.etcd/member/snap/db"], in: folder)
        let (path, settings) = (folder.file("data"), ControlPlaneSettings(dataFolder: folder.file("data")))
        let advice = await startError(settings)
        #expect(advice.contains("mv \(path) \(path).etcd2 && apus ctl snapshot restore \(path).etcd2/member/snap/db "))
        // Only the first of the advised steps is done.
        try FileManager.default.moveItem(atPath: path, toPath: "\(path).etcd2")
        #expect(await startError(settings).contains(": apus ctl snapshot restore \(path).etcd2/member/snap/db "))
    }

    @Test(
        "An unmounted disk is detected, at the directory or above it",
        arguments: [
            ("UUID=1 /var/lib/etcd ext4 nofail 0 2", "/var/lib/etcd"),
            ("/dev/sdb\t/var/lib/\tauto\tnoauto", "/var/lib"),
            ("#/dev/sdb /var/lib ext4 defaults", nil), ("/dev/sdb / ext4 defaults", nil),
            ("/dev/sdb none swap sw", nil), ("/dev/sdb /var/lib/etc ext4 defaults", nil),
            ("/dev/sdb /srv/my\\040data ext4 defaults", nil), ("/dev/sdc /var ext4 defaults", nil),
        ])
    func missingDisk(line: String, point: String?) {
        let mounted = "/dev/sda / ext4 rw 0 0\n/dev/sdc /var ext4 rw 0 0\n"
        let folder = DataFolder(path: "/var/lib/etcd/default")
        #expect(folder.missingMount(table: "# disks\n\(line)\n", mounted: mounted) == point)
        let there = mounted + (point.map { "/dev/sdb \($0) ext4 rw 0 0\n" } ?? "")
        #expect(folder.missingMount(table: line, mounted: there) == nil)
        #expect(
            DataFolder(path: "/srv/my data/a").missingMount(table: line, mounted: mounted)
                == (line.contains("srv") ? "/srv/my data" : nil))
    }

    @Test("An unmounted disk is detected behind a symbolic link")
    func linkedDisk() throws {
        let folder = try TemporaryDirectory()
        try make(["disk/.keep"], in: folder)
        try FileManager.default.createSymbolicLink(
            atPath: folder.file("etcd"), withDestinationPath: folder.file("disk"))
        let disk = try #require(realpath(folder.file("disk"), nil).map { String(cString: $0) })
        for path in ["etcd", "etcd/default", "etcd/a/b"] {
            let point = DataFolder(path: folder.file(path)).missingMount(table: "/dev/sdb \(disk) ext4 rw", mounted: "")
            #expect(point == disk)
        }
    }

    @Test("The migration command has the member's own flags, quoted for a shell")
    func advice() async throws {
        let folder = try TemporaryDirectory()
        try make(["my data/member/snap/db"], in: folder)
        var settings = settings(folder, ["http://10.0.0.1:2380", "http://10.0.0.2:2380"], at: ["http://10.0.0.1:2380"])
        settings.dataFolder = folder.file("my data") + "/"
        let message = await startError(settings)
        let path = folder.file("my data")
        #expect(message.contains("To migrate them, using the same database for all members, with etcd stopped: mv "))
        #expect(
            message.hasSuffix(
                "mv '\(path)' '\(path).etcd' && apus ctl snapshot restore '\(path).etcd/member/snap/db' --skip-hash-check "
                    + "--data-dir '\(path)' --name default --initial-cluster "
                    + "default=http://10.0.0.1:2380,n1=http://10.0.0.2:2380 --initial-advertise-peer-urls "
                    + "http://10.0.0.1:2380"), "\(message)")
    }
}
