import ApusEtcdAPI
import ApusGRPC

/// The checks behind `/livez` and `/readyz`. All but `writable` also exist in etcd 3.5.11.
enum ReadinessCheck: String, CaseIterable, Sendable {
    /// The CORRUPT alarm is not raised.
    case dataCorruption = "data_corruption"
    /// The member can read its local state.
    case serializableRead = "serializable_read"
    /// A quorum is available.
    case linearizableRead = "linearizable_read"
    case nonLearner = "non_learner"
    /// Neither the disk nor the quota is full.
    case writable

    /// Returns the checks that a URL path under `/livez` or `/readyz` selects, or nil for any other path.
    static func named(by path: String) -> [ReadinessCheck]? {
        let parts = path.split(separator: "/", omittingEmptySubsequences: false).dropFirst()
        let checks: [ReadinessCheck]
        switch parts.first {
        case "livez": checks = [.serializableRead]
        case "readyz": checks = allCases
        default: return nil
        }
        guard let name = parts.dropFirst().first else { return checks }
        guard parts.count == 2, let check = checks.first(where: { $0.rawValue == name }) else { return nil }
        return [check]
    }

    func run(_ member: LocalMember) async throws {
        switch self {
        case .dataCorruption:
            let alarms = try await member.readLocally { $0.alarms.names }
            if alarms.contains("CORRUPT") { throw EtcdError(.dataLoss, "alarm activated: CORRUPT") }
        case .serializableRead: try await member.readLocally { _ in }
        case .linearizableRead: try await member.read(linearizable: true) { _ in }
        case .writable:
            if member.storage.isFull { throw EtcdError(.resourceExhausted, "the disk is full") }
            if member.view.hasNoSpace { throw EtcdError(.resourceExhausted, "alarm activated: NOSPACE") }
        case .nonLearner:
            let isLearner = try await member.readLocally { $0.cluster[member.id]?.isLearner == true }
            if isLearner { throw EtcdError(.failedPrecondition, "not supported for learner") }
        }
    }
}
