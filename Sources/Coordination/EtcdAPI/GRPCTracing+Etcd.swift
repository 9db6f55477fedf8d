package import ApusGRPC

extension GRPCTracing {
    /// For both ends of etcd's API.
    package static let etcd = whileRecording(except: ["/Watch", "/LeaseKeepAlive", "/Lock", "/Campaign", "/Observe"])
}
