import ApusControlPlane
import ApusPrimitives
import ArgumentParser

/// The commands that work offline on snapshot files, including those of etcd.
extension SnapshotCommand {
    struct Status: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Show the hash, revision, number of keys and size of a snapshot.")
        @Argument(help: "Path of the snapshot.") var words: [String] = []
        @OptionGroup(title: "Global options") var global: GlobalOptions

        func run() async throws {
            let file: String = try words.only(or: "snapshot status requires exactly one argument")
            let output = try global.output()
            if let reason = CtlInput.errorMessage(ofOpening: file) { throw CtlFailure(.error, reason) }
            let status: SnapshotArchive.Status
            do {
                status = try SnapshotArchive.status(of: file)
            } catch {
                throw CtlFailure(.error, ErrorText.describe(error))
            }
            let row = [
                String(status.hash, radix: 16), "\(status.revision)", "\(status.totalKeys)",
                GoText.size(Int64(status.totalBytes)),
            ]
            try output.show(nil) {
                "{\"hash\":\(status.hash),\"revision\":\(status.revision),\"totalKey\":\(status.totalKeys)"
                    + ",\"totalSize\":\(status.totalBytes)}"
            } simple: {
                $0.line(row.joined(separator: ", "))
            } fields: {
                $0.field("Hash", status.hash)
                $0.field("Revision", status.revision)
                $0.field("Keys", status.totalKeys)
                $0.field("Size", status.totalBytes)
            } table: {
                CtlTable(titles: ["hash", "revision", "total keys", "total size"], rows: [row])
            }
        }
    }

    struct Restore: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Create the data directory of a member of a new cluster from a snapshot.",
            discussion: "Restore each member from the same file, then start it with the same flags.")
        @Argument(help: "Path of the snapshot.") var words: [String] = []
        @Option(help: "Data directory, which must be empty or missing; NAME.etcd by default.") var dataDir: String?
        @Option(help: "Name of the member.") var name = "default"
        @Option(help: "Members of the new cluster: NAME=URL,…") var initialCluster = "default=http://localhost:2380"
        @Option(help: "Token that distinguishes clusters with the same members.") var initialClusterToken =
            "etcd-cluster"
        @Option(help: "Peer URLs of this member.") var initialAdvertisePeerUrls = "http://localhost:2380"
        @Flag(help: "Accept a file without a checksum, such as a copy of a database file.") var skipHashCheck = false
        @Option(
            help: """
                Revisions to skip, so that none is used twice; needs --mark-compacted, unless it is 0. The default is \
                1000000000 for a backup with keys under apus/, and otherwise 0.
                """)
        var bumpRevision: Int64?
        @Flag(help: "Compact the history at the bumped revision, so that clients read everything again.")
        var markCompacted: Bool = false
        /// Ignored, because the data is not in a memory-mapped file.
        @Option(help: .hidden) var initialMemoryMapSize: UInt64?
        /// Ignored, because the log is in the data directory.
        @Option(help: .hidden) var walDir: String?
        /// Etcdctl accepts these although the command contacts no member.
        @OptionGroup(title: "Global options") var global: GlobalOptions

        func run() async throws {
            let file: String = try words.only(or: "snapshot restore requires exactly one argument")
            guard markCompacted == (bumpRevision ?? 0 > 0) else {
                throw CtlFailure.arguments("--mark-compacted and a --bump-revision above 0 must be given together")
            }
            if let reason = CtlInput.errorMessage(ofOpening: file) { throw CtlFailure(.error, reason) }
            var settings = ControlPlaneSettings(dataFolder: dataDir ?? "\(name).etcd")
            settings.name = name
            settings.clusterToken = initialClusterToken
            settings.initialAdvertisePeerURLs = initialAdvertisePeerUrls.split(separator: ",").map(String.init)
            settings.initialCluster = try initialCluster.split(separator: ",").map { member in
                let parts = member.split(separator: "=", maxSplits: 1).map(String.init)
                guard parts.count == 2 else {
                    throw CtlFailure.arguments("--initial-cluster: '\(member)' is not NAME=URL")
                }
                return .init(name: parts[0], peerURL: parts[1])
            }
            do {
                let bumped: Int64? = try await SnapshotArchive.restore(
                    file, into: settings, checkingHash: !skipHashCheck, revisionBump: bumpRevision)
                if let bumped { print("bumped the revision to \(bumped), and compacted the history") }
            } catch {
                throw CtlFailure(.error, ErrorText.describe(error))
            }
            print("\(settings.dataFolder) is the data directory of \(name)")
        }
    }
}
