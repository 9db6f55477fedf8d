package import ApusGRPC

/// Who calls, in the mesh.
public enum CallingWorkload {
    /// In a handler, the SPIFFE id that the caller has proven; nil for a call in clear text, and outside the mesh.
    @TaskLocal public static var id: String?
    /// The head of a call by gRPC, in the mesh and for a service that asks for it.
    @TaskLocal package static var grpcHead: GRPCRequestHead?
}
