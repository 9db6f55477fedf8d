package import ApusGRPC

/// The identity of the calling workload in the mesh.
public enum CallingWorkload {
    /// In a handler, the caller's verified SPIFFE ID; nil for a plaintext call and outside the mesh.
    @TaskLocal public static var id: String?
    /// The request head of the gRPC call being handled. It is set only in the service mesh, or if the `GRPCService` was
    /// created with `bindsHead: true`.
    @TaskLocal package static var grpcHead: GRPCRequestHead?
}
