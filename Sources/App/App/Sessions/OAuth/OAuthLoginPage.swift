public import ApusSecurity

/// The page on which a user logs in and authorizes an OAuth client. It must escape all values, and forbid framing.
public protocol OAuthLoginPage: Sendable {
    /// The name of the form field that identifies the account, such as `email`.
    var accountField: String { get }

    /// Returns a form that posts `request.fields`, the account and `password` to `AuthorizationServer.Path.authorization`.
    /// Posting `decision=deny` denies the request.
    ///
    /// - Parameters:
    ///   - account: the input of a failed login, or else empty.
    ///   - problem: the reason why that login failed.
    func form(_ request: AuthorizationRequest, account: String, after problem: Problem?) -> Response

    /// Returns the page for an invalid request that cannot be redirected to its client.
    func rejection(_ error: OAuthError) -> Response
}
