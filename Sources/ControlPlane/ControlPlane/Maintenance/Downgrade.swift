import ApusEtcdAPI
import ApusGRPC

/// Validates requests to downgrade the cluster version. As in etcd 3.5, a downgrade only records the target version.
enum Downgrade {
    private static let allowedTarget = "3.4.0"

    static func target(_ request: EtcdDowngradeRequest) throws(EtcdError) -> String? {
        switch request.action {
        case .validate, .enable: try target(request.version)
        case .cancel: nil
        case .UNRECOGNIZED: throw unknownMethod
        }
    }

    private static let unknownMethod = EtcdError(.unknown, "etcdserver: unknown method")

    /// Normalizes "major.minor" or "major.minor.patch" to "major.minor.0".
    static func target(_ text: String) throws(EtcdError) -> String {
        let parts = text.split(separator: ".", omittingEmptySubsequences: false)
        let numbers = parts.map { part in
            part.utf8.allSatisfy { (0x30...0x39).contains($0) } ? Int(part) : nil
        }
        guard (2...3).contains(parts.count), let major = numbers[0], let minor = numbers[1], !numbers.contains(nil)
        else {
            throw EtcdError(.invalidArgument, "etcdserver: wrong downgrade target version format")
        }
        return "\(major).\(minor).0"
    }

    /// Checks that a downgrade action is allowed. `current` is the target version of the downgrade in progress, if any.
    static func check(
        _ action: EtcdDowngradeRequest.DowngradeAction, to target: String?, _ current: String?
    ) throws(EtcdError) {
        switch action {
        case .validate, .enable:
            guard target == allowedTarget else {
                throw EtcdError(.invalidArgument, "etcdserver: invalid downgrade target version")
            }
            guard current == nil else {
                throw EtcdError(.failedPrecondition, "etcdserver: cluster has a downgrade job in progress")
            }
        case .cancel:
            guard current != nil else {
                throw EtcdError(.failedPrecondition, "etcdserver: no inflight downgrade job")
            }
        case .UNRECOGNIZED: throw unknownMethod
        }
    }
}
