import ApusNode
import ApusPrimitives
import ApusResilience
import Logging

/// What a member starts with: its own identity, and the cluster's members and addresses.
///
/// As in etcd, these come from the data directory if it exists, and the cluster settings are then ignored. With an
/// empty directory, the member creates or joins the cluster that the settings describe.
struct ClusterPlan: Hashable, Sendable {
    let identity: ClusterIdentity
    /// The cluster's initial members. Every member starts its state machine with this list, then applies the log.
    let founders: ClusterMembership
    /// The `host:port` that peers connect to.
    let advertisedPeer: String
    /// The members of the cluster at the time when this member first started.
    private let known: ClusterMembership

    var beginning: Beginning {
        let members = known.members.compactMap(\.node)
        return founders[identity.memberID] == nil ? .joining(members) : .founding(members)
    }

    private init(_ identity: ClusterIdentity, founders: ClusterMembership, known: ClusterMembership)
        throws(ControlPlaneError)
    {
        self.identity = identity
        self.founders = founders
        self.known = known
        guard let own = known[identity.memberID]?.node else {
            throw ControlPlaneError(.badData, "member \(identity.memberID.hex) is not in the member list")
        }
        advertisedPeer = own.address
    }

    /// - Parameter timeout: How long to retry name resolution and joining. Joining is retried because the other members
    ///   may not have applied `member add` yet.
    /// - Throws: `ControlPlaneError`.
    static func make(
        _ settings: ControlPlaneSettings, timeout: Duration = .seconds(30), logger: Logger
    ) async throws -> ClusterPlan {
        let folder = DataFolder(path: settings.dataFolder)
        try folder.checkParts()
        if let plan = try MemberFile.read(in: settings.dataFolder) {
            try folder.checkIsWhole()
            return plan
        }
        try folder.checkIsFree(for: settings)
        try folder.checkIsMounted()
        let addresses = PeerAddresses(timeout: timeout, logger: logger)
        let plan: ClusterPlan
        if settings.isNew {
            plan = try await founding(settings, addresses)
            try await plan.checkIsNew(settings)
            try folder.checkIsCarriedOver(for: settings)
        } else {
            do {
                plan = try await joining(settings, addresses, timeout, logger)
            } catch let error as ControlPlaneError {
                // Joining may have failed because a migration from etcd is unfinished. If so, throw an error about the
                // migration instead of `error`.
                try folder.checkIsCarriedOver(for: settings)
                throw error
            }
        }
        try MemberFile.write(plan, in: settings.dataFolder)
        return plan
    }
}

// MARK: Founding

extension ClusterPlan {
    /// - Throws: `ControlPlaneError` `.badSettings` if this member is not in `initialCluster`, or has other URLs there.
    static func founding(
        _ settings: ControlPlaneSettings,
        _ addresses: PeerAddresses = PeerAddresses(timeout: .seconds(30), logger: Logger(label: "apus.control-plane"))
    ) async throws -> ClusterPlan {
        let named = try NamedMembers(settings)
        let advertised = settings.initialAdvertisePeerURLs
        guard try await addresses.position(of: advertised, in: [named.own]) != nil else {
            throw ControlPlaneError.badSettings(
                "--initial-advertise-peer-urls: \(advertised.joined(separator: ",")) does not match "
                    + "\"\(settings.name)\" in --initial-cluster: \(named.own.joined(separator: ","))")
        }
        let token = settings.clusterToken
        var members: [ClusterMembership.Member] = []
        for (name, peers) in named.members {
            let id = ClusterIdentity.memberID(peerURLs: peers, token: token)
            members.append(.init(id: id, name: name, peerURLs: peers.sorted()))
        }
        let identity = ClusterIdentity(
            clusterID: ClusterIdentity.clusterID(founders: members.map(\.id)),
            memberID: ClusterIdentity.memberID(peerURLs: named.own, token: token))
        let membership = ClusterMembership(members)
        return try ClusterPlan(identity, founders: membership, known: membership)
    }

    /// Before starting with an empty data directory, asks the other initial members whether this member has run before.
    /// If it has, it has lost its data and must not start. Peers that do not respond are assumed not to be running.
    ///
    /// - Throws: `ControlPlaneError` `.cannotJoin`.
    private func checkIsNew(_ settings: ControlPlaneSettings) async throws {
        let others = founders.members.filter { $0.id != identity.memberID }.flatMap(\.peerURLs)
        try await withThrowingTaskGroup(of: Void.self) { group in
            for url in others {
                group.addTask {
                    let address = try ServiceURL(url).authority
                    guard
                        let response = try? await TCPTransport.inquire(at: address, settings: settings.peerConnections),
                        let cluster = try? ClusterIntroduction(decoding: response)
                    else { return }
                    try check(cluster, at: url, settings.dataFolder)
                }
            }
            try await group.waitForAll()
        }
    }

    private func check(
        _ cluster: ClusterIntroduction, at url: String, _ folder: String
    ) throws(ControlPlaneError) {
        guard cluster.clusterID == identity.clusterID else {
            throw ControlPlaneError(
                .cannotJoin,
                "\(url) is in another cluster than the one in --initial-cluster, which must be the same on all members, and "
                    + "\(folder) has no data: is a disk not mounted? To join that cluster, use `member add` and "
                    + "--initial-cluster-state existing")
        }
        let id = identity.memberID.hex
        guard let own = cluster.members[identity.memberID] else {
            throw ControlPlaneError(
                .cannotJoin,
                "member \(id) was removed from its cluster: to join it again, use `member add` and "
                    + "--initial-cluster-state existing")
        }
        // The cluster learns a member's client URLs when that member first starts. So a member without URLs is new.
        guard !own.clientURLs.isEmpty else { return }
        throw ControlPlaneError(
            .cannotJoin,
            "member \(id) has already been bootstrapped, and \(folder) has no data: is a disk not mounted? If the data are lost, use "
                + "`member remove \(id)` and `member add`, and start with --initial-cluster-state existing")
    }

    private struct NamedMembers {
        private(set) var members: [(name: String, urls: [String])] = []
        private(set) var own: [String] = []

        init(_ settings: ControlPlaneSettings) throws(ControlPlaneError) {
            let entries =
                settings.initialCluster.isEmpty
                ? settings.initialAdvertisePeerURLs.map { .init(name: settings.name, peerURL: $0) }
                : settings.initialCluster
            var owners: [String: String] = [:]
            for entry in entries {
                let url = try ServiceURL(entry.peerURL)
                if url.port != 0 || url.isUnix, let owner = owners.updateValue(entry.name, forKey: url.canonicalForm) {
                    throw .badSettings("--initial-cluster: \(url) is given for both '\(owner)' and '\(entry.name)'")
                }
                if let position = members.firstIndex(where: { $0.name == entry.name }) {
                    members[position].urls.append(url.description)
                } else {
                    members.append((entry.name, [url.description]))
                }
            }
            guard let mine = members.first(where: { $0.name == settings.name }) else {
                throw .badSettings(
                    "--initial-cluster: couldn't find local name \"\(settings.name)\" in the initial cluster configuration "
                        + "(\(members.map(\.name).sorted().joined(separator: ", "))): --name must be one of them")
            }
            own = mine.urls
        }
    }
}

// MARK: Joining

extension ClusterPlan {
    private static func joining(
        _ settings: ControlPlaneSettings, _ addresses: PeerAddresses, _ timeout: Duration, _ logger: Logger
    ) async throws -> ClusterPlan {
        let named = try NamedMembers(settings)
        let others = named.members.flatMap(\.urls).filter { !named.own.contains($0) }
        guard !others.isEmpty else {
            throw ControlPlaneError(
                .cannotJoin,
                "--initial-cluster-state is existing, but \(settings.dataFolder) has no data, and --initial-cluster has no other "
                    + "member to get them from: is a disk not mounted? To create an empty store, set it to new")
        }
        let end = ContinuousClock.now + timeout
        var failure = ControlPlaneError(.cannotJoin, "no member could be reached")
        while true {
            for url in others {
                do {
                    let (address, tcp) = (try ServiceURL(url), settings.peerConnections)
                    let response = try await TCPTransport.inquire(at: address.authority, settings: tcp)
                    return try await joining(ClusterIntroduction(decoding: response), named, addresses)
                } catch let error as ControlPlaneError {
                    failure = error
                } catch {
                    failure = ControlPlaneError(
                        .cannotJoin, "cannot find out which cluster \(url) belongs to", cause: error)
                }
            }
            guard ContinuousClock.now < end else { throw failure }
            logger.warning("cannot join yet", metadata: ["reason": "\(failure)"])
            try await TimeSource.continuous.sleep(for: .milliseconds(500))
        }
    }

    /// Returns the plan for joining `cluster`. As in etcd, `--initial-cluster` must list exactly its current members.
    private static func joining(
        _ cluster: ClusterIntroduction, _ named: NamedMembers, _ addresses: PeerAddresses
    ) async throws -> ClusterPlan {
        let members = cluster.members.members
        guard members.count == named.members.count else {
            throw ControlPlaneError(
                .cannotJoin,
                "error validating peerURLs: member count is unequal: the cluster has \(members.count) members, "
                    + "--initial-cluster \(named.members.count)")
        }
        let peerURLLists = members.map(\.peerURLs)
        for (name, urls) in named.members where try await addresses.position(of: urls, in: peerURLLists) == nil {
            throw ControlPlaneError(
                .cannotJoin,
                "error validating peerURLs: the cluster has no member at \(urls.joined(separator: ",")), as \(name)")
        }
        guard let own = try await addresses.position(of: named.own, in: peerURLLists).map({ members[$0] }) else {
            throw ControlPlaneError(.cannotJoin, "the cluster has no member at \(named.own.joined(separator: ","))")
        }
        guard !own.hasStarted else {
            throw ControlPlaneError(
                .cannotJoin, "member \(own.id.hex) has already been bootstrapped, with another data directory")
        }
        return try ClusterPlan(
            ClusterIdentity(clusterID: cluster.clusterID, memberID: own.id), founders: cluster.founders,
            known: cluster.members)
    }
}

// MARK: Encoding

extension ClusterPlan {
    private static let formatVersion: UInt8 = 1

    func encoded() -> [UInt8] {
        var writer = ByteWriter()
        writer.write(Self.formatVersion)
        writer.write(identity.clusterID)
        writer.write(identity.memberID)
        founders.encode(to: &writer)
        known.encode(to: &writer)
        return writer.bytes
    }

    /// - Throws: `ByteReader.Malformed`, `ControlPlaneError`.
    init(decoding bytes: [UInt8]) throws {
        var reader = ByteReader(bytes)
        guard try reader.read(UInt8.self) == Self.formatVersion else {
            throw ByteReader.Malformed(offset: 0, expected: "a member file of a known version")
        }
        let identity = ClusterIdentity(
            clusterID: try reader.read(UInt64.self), memberID: try reader.read(UInt64.self))
        let founders = try ClusterMembership(from: &reader)
        try self.init(identity, founders: founders, known: ClusterMembership(from: &reader))
    }
}
