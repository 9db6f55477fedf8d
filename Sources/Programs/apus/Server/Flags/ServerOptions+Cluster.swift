import ApusControlPlane
import ApusText

extension ServerOptions {
    static let mostMembers = 7

    mutating func readCluster(_ values: FlagValues, _ given: GivenValues) throws(CommandError) {
        member.clusterToken = values.text("initial-cluster-token")
        member.strictReconfigurationCheck = values.truth("strict-reconfig-check")
        member.isNew = values.text("initial-cluster-state") == "new"
        listenClientURLs = values.urls("listen-client-urls")
        listenPeerURLs = values.urls("listen-peer-urls")
        initialAdvertisePeerURLs = values.urls("initial-advertise-peer-urls")
        advertiseClientURLs = values.urls("advertise-client-urls")
        // etcd requires it only on the command line.
        if values.isGiven("listen-client-urls"), !values.isGiven("advertise-client-urls"), !given.isOfFile {
            guard listenClientURLs.contains(where: { $0.port == 0 }) else {
                throw CommandError(
                    "--advertise-client-urls is required when --listen-client-urls is set explicitly: the URLs at which "
                        + "clients reach this node")
            }
            // The port is only known once it is bound.
            advertiseClientURLs = listenClientURLs
        }
        listenClientURLs += values.urls("listen-client-http-urls")
        // With another --name, etcd ignores an --initial-cluster that is the default.
        if let value = given["initial-cluster"], !value.text.isEmpty,
            member.name == "default" || value.text != ServerFlag.byName["initial-cluster"]?.standard
        {
            member.initialCluster = try Self.members(value)
        } else {
            member.initialCluster = initialAdvertisePeerURLs.map { .init(name: member.name, peerURL: $0.description) }
        }
    }

    /// Parses `name=URL,name=URL`. A repeated name has several URLs.
    private static func members(_ value: GivenValues.Value) throws(CommandError) -> [ControlPlaneSettings.InitialMember]
    {
        var members: [ControlPlaneSettings.InitialMember] = []
        for part in value.text.split(separator: ",") {
            let sides = part.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false).map(\.trimmed)
            guard sides.count == 2, !sides[0].isEmpty else {
                throw CommandError("\(value.source): '\(part.trimmed)' is not name=http://host:2380")
            }
            do {
                for url in try ServiceURL.list(sides[1]) {
                    members.append(.init(name: sides[0], peerURL: url.description))
                }
            } catch {
                throw CommandError("\(value.source): \(error.message)")
            }
        }
        let count = Set(members.map(\.name)).count
        guard count <= mostMembers else {
            throw CommandError(
                "\(value.source): \(count) nodes; at most \(mostMembers) are allowed, and 3 or 5 are recommended")
        }
        return members
    }

    mutating func readCompaction(_ values: FlagValues) throws(CommandError) {
        let retention = values.text("auto-compaction-retention")
        let isPeriodic = values.text("auto-compaction-mode") == "periodic"
        if let count = Int64(retention), count >= 0 {
            guard count <= 1_000_000_000_000, !isPeriodic || count <= 1_000_000 else {
                throw CommandError("--auto-compaction-retention: \(retention) is too large")
            }
            member.autoCompaction =
                count == 0 ? .off : isPeriodic ? .periodic(.seconds(count * 3_600)) : .revision(count)
        } else if isPeriodic, let duration = GoDuration.parse(retention) {
            member.autoCompaction = duration == .zero ? .off : .periodic(duration)
        } else {
            let right =
                isPeriodic
                ? "a duration like 5m or 1h, or a number of hours" : "a number of revisions such as 1000"
            throw CommandError("--auto-compaction-retention: '\(retention)' is not \(right)")
        }
    }
}
