/// The settings of a trust domain, which are fixed when it is created.
public struct TrustSettings: Sendable {
    package static let lifeLimits = Duration.seconds(2)...Duration.seconds(7 * 86_400)

    /// The name of the trust domain, which is the first part of every SPIFFE ID.
    public var name: String
    /// The lifetime of a workload certificate, in whole seconds within `lifeLimits`.
    public var certificateLife: Duration

    public init(name: String = SPIFFEID.defaultTrustDomain, certificateLife: Duration = .seconds(3600)) {
        (self.name, self.certificateLife) = (name, certificateLife)
    }

    func validate() throws(IdentityError) {
        try SPIFFEID.check(trustDomain: name)
        guard Self.lifeLimits.contains(certificateLife) else {
            throw IdentityError(
                .invalid,
                "a certificate lives from \(Self.lifeLimits.lowerBound.roughly) to \(Self.lifeLimits.upperBound.roughly)"
            )
        }
    }
}
