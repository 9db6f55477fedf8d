import ApusEtcdAPI
import ApusGRPC

extension EtcdError {
    /// The status as grpc-go prints it, which etcd uses as the cancel reason of a watch.
    var goText: String {
        "rpc error: code = \(code.goName) desc = \(message)"
    }
}

extension GRPCCode {
    /// The code's name in grpc-go, such as `NotFound` for NOT_FOUND.
    var goName: String {
        if self == .ok { return "OK" }
        if self == .cancelled { return "Canceled" }
        return name.split(separator: "_").map { $0.prefix(1) + $0.dropFirst().lowercased() }.joined()
    }
}
