/// An invalid setting of a `ControlPlaneAccess`.
public struct ControlPlaneAccessError: Error, CustomStringConvertible {
    /// The flag or variable, and the reason. It never contains the user's password.
    public let description: String
}
