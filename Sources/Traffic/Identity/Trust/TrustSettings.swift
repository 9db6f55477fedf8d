/// What a trust domain is created with, and keeps.
public struct TrustSettings: Sendable {
    public static let lifeLimits = Duration.seconds(2)...Duration.seconds(7 * 86_400)

    /// The first part of every id.
    public var name: String
    /// Of a workload's certificate, in whole seconds within `lifeLimits`.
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
