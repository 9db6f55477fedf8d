import ApusEtcdAPI
import ApusGRPC

extension EtcdError {
    /// As Go's gRPC prints a status: etcd puts that into the reason for which a watch is cancelled.
    var goText: String {
        let name =
            switch code {
            case .permissionDenied: "PermissionDenied"
            case .unauthenticated: "Unauthenticated"
            case .invalidArgument: "InvalidArgument"
            case .failedPrecondition: "FailedPrecondition"
            case .unavailable: "Unavailable"
            default: "Unknown"
            }
        return "rpc error: code = \(name) desc = \(message)"
    }
}
