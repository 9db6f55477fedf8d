/// The versions of etcd that a member reports.
package enum EtcdVersion {
    /// The release whose behaviour clients can rely on. kubeadm and kube-apiserver enable features by it.
    package static let server = "3.5.24"
    /// The cluster version, which has no patch level. Snapshots store it.
    package static let cluster = "3.5.0"
}

/// The names of etcd's services.
package enum EtcdService {
    package static let kv = "etcdserverpb.KV"
    package static let watch = "etcdserverpb.Watch"
    package static let lease = "etcdserverpb.Lease"
    package static let cluster = "etcdserverpb.Cluster"
    package static let maintenance = "etcdserverpb.Maintenance"
    package static let auth = "etcdserverpb.Auth"
    package static let lock = "v3lockpb.Lock"
    package static let election = "v3electionpb.Election"
}
