package import ApusGRPC

/// The identity of the calling workload in the mesh.
public enum CallingWorkload {
    /// In a handler, the caller's verified SPIFFE ID; nil for a plaintext call and outside the mesh.
    @TaskLocal public static var id: String?
    /// The request head of a gRPC call. It is set in the service mesh, and for a `GRPCService` with `bindsHead`.
    @TaskLocal package static var grpcHead: GRPCRequestHead?
}
