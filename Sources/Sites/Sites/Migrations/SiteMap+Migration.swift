extension SiteMap {
    /// The fields that site files from 0.2.0 and 0.3.0 may have, and that no longer have an effect.
    static let ignoredFields: [String] = ["legacyHandshake"]
}
