public import ApusResilience
public import ApusSecurity

/// Where a workload finds the authority, and how it proves who it is.
public struct IdentitySettings: Sendable {
    package enum Proof: Hashable, Sendable {
        /// A token from `apus mesh token`. It obtains the first certificate, and each certificate obtains the next.
        case joinToken(String)
        /// The user of this process. The authority must have a `unix:` address.
        case unixUser
        /// A projected token of a Kubernetes service account, read anew for each certificate. Needs `bundleFile`.
        case serviceAccount(tokenFile: String)
        /// The certificate in `folder`, from an earlier run.
        case savedCertificate
    }

    package static let defaultAuthority = "127.0.0.1:\(AuthoritySettings.defaultPort)"

    /// `host:port` or `unix:path`. Several comma-separated addresses are tried in random order.
    public var authority: String
    package var proof: Proof
    /// The directory that keeps the key and certificate across restarts; nil keeps them only in memory.
    public var folder: String?
    /// A file with the output of `apus mesh roots --pem`, which verifies the authority if there is no join token.
    public var bundleFile: String?
    public var clock = WallClock.system
    public var time = TimeSource.continuous

    package init(authority: String = defaultAuthority, proof: Proof, folder: String? = nil, bundleFile: String? = nil) {
        (self.authority, self.proof, self.folder, self.bundleFile) = (authority, proof, folder, bundleFile)
    }

    /// Reads `APUS_MESH_AUTHORITY`, `APUS_MESH_DIR`, `APUS_MESH_BUNDLE` and at most one of `APUS_MESH_TOKEN`,
    /// `APUS_MESH_TOKEN_FILE` and `APUS_MESH_SERVICE_ACCOUNT_FILE`. Without one of these three, the proof is the Unix
    /// user for a `unix:` address, and otherwise the saved certificate.
    ///
    /// - Returns: nil when none of the six is set.
    /// - Throws: `.invalid` for two proofs, or a token's file that cannot be read.
    public init?(environment: [String: String]) throws(IdentityError) {
        func value(_ name: String) -> String? { environment["APUS_MESH_\(name)"].flatMap { $0.isEmpty ? nil : $0 } }
        var proofs: [Proof] = []
        if let token = value("TOKEN") { proofs.append(.joinToken(token)) }
        if let path = value("TOKEN_FILE") { proofs.append(.joinToken(try PrivateFile(path).text())) }
        if let path = value("SERVICE_ACCOUNT_FILE") { proofs.append(.serviceAccount(tokenFile: path)) }
        guard proofs.count <= 1 else {
            throw IdentityError(
                .invalid, "set only one of APUS_MESH_TOKEN, APUS_MESH_TOKEN_FILE and APUS_MESH_SERVICE_ACCOUNT_FILE")
        }
        guard !proofs.isEmpty || ["AUTHORITY", "DIR", "BUNDLE"].contains(where: { value($0) != nil }) else {
            return nil
        }
        let authority = value("AUTHORITY") ?? Self.defaultAuthority
        self.init(
            authority: authority, proof: proofs.first ?? (authority.hasPrefix("unix:") ? .unixUser : .savedCertificate),
            folder: value("DIR"), bundleFile: value("BUNDLE"))
    }
}
