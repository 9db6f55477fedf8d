import ApusEtcdAPI

/// The replicated list of members, with etcd's rules for changes (server/etcdserver/api/membership).
///
/// `MembershipReconciler` makes Raft's configuration match this list.
struct ClusterMembership: Hashable, Sendable {
    struct Member: Hashable, Sendable {
        var id: UInt64
        /// The member's name. A member that was added to a running cluster has an empty name until it first starts.
        var name: String
        var peerURLs: [String]
        var clientURLs: [String] = []
        var isLearner = false

        var hasStarted: Bool { !name.isEmpty }
    }

    static let maximumLearners = 1
    /// The maximum number of removed members' IDs that are remembered, to prevent their reuse. The oldest go first.
    static let maximumRemoved = 10_000

    /// The current members, in ascending order of ID.
    private(set) var members: [Member]
    /// The IDs of removed members, oldest removal first.
    var removed: [UInt64] = []
    var downgradeTarget: String?

    init(_ members: [Member] = []) {
        self.members = members.sorted { $0.id < $1.id }
    }

    subscript(id: UInt64) -> Member? { members.first { $0.id == id } }

    var voters: [Member] { members.filter { !$0.isLearner } }

    mutating func apply(_ command: ClusterCommand) throws(EtcdError) -> ClusterResponse {
        switch command {
        case .publish(let id, let name, let clientURLs):
            let position = try position(of: id)
            members[position].name = name
            members[position].clientURLs = clientURLs
            return .published
        case .add(let member): try add(member)
        case .remove(let id):
            let position = try position(of: id)
            members.remove(at: position)
            removed = (removed + [id]).suffix(Self.maximumRemoved)
        case .update(let id, let peerURLs):
            let position = try position(of: id)
            try checkAreFree(peerURLs, except: id)
            members[position].peerURLs = peerURLs
        case .promote(let id):
            let position = try position(of: id)
            guard members[position].isLearner else { throw .memberNotLearner }
            members[position].isLearner = false
        case .downgrade(let version):
            downgradeTarget = version
            return .published
        }
        return .members(members)
    }

    private mutating func add(_ member: Member) throws(EtcdError) {
        guard !removed.contains(member.id) else { throw .memberNotFound }
        guard self[member.id] == nil else { throw .memberExists }
        try checkAreFree(member.peerURLs, except: nil)
        if member.isLearner, members.count(where: \.isLearner) >= Self.maximumLearners { throw .tooManyLearners }
        let position = members.firstIndex { $0.id > member.id } ?? members.endIndex
        members.insert(member, at: position)
    }

    private func position(of id: UInt64) throws(EtcdError) -> Int {
        guard let position = members.firstIndex(where: { $0.id == id }) else { throw .memberNotFound }
        return position
    }

    private func checkAreFree(_ urls: [String], except id: UInt64?) throws(EtcdError) {
        let taken = members.contains { member in member.id != id && member.peerURLs.contains(where: urls.contains) }
        guard !taken else { throw .peerURLExists }
    }
}

/// etcd's strict reconfiguration check: after a change, a majority of the voters must have started at least once.
extension ClusterMembership {
    func checkVoterMayJoin() throws(EtcdError) {
        let started = voters.count(where: \.hasStarted)
        // A cluster of one voter would always fail the check below and could never grow, so it is exempt.
        if started == 1, voters.count == 1 { return }
        try Self.check(started: started, of: voters.count + 1)
    }

    func checkMayLeave(_ id: UInt64) throws(EtcdError) {
        if self[id]?.isLearner == true { return }
        let rest = voters.filter { $0.id != id }
        try Self.check(started: rest.count(where: \.hasStarted), of: rest.count)
    }

    func checkMayBePromoted(_ id: UInt64) throws(EtcdError) {
        try Self.check(started: voters.count(where: \.hasStarted) + 1, of: voters.count + 1)
    }

    private static func check(started: Int, of count: Int) throws(EtcdError) {
        guard started >= count / 2 + 1 else { throw .notEnoughStartedMembers }
    }
}
