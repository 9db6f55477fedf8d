import ApusRPC

extension Problem {
    /// 401, the same for an unknown address and a wrong password.
    static let invalidCredentials = Problem(
        "invalid-credentials", status: 401, title: "Invalid Credentials",
        detail: "The e-mail address or the password is wrong.",
        headers: ["WWW-Authenticate": #"Bearer realm="shop""#])

    static func idempotencyKeyReuse(with difference: String) -> Problem {
        Problem(
            "idempotency-key-reuse", status: 422, title: "Idempotency Key Reuse",
            detail: "This Idempotency-Key was already used with \(difference). Use a new key.")
    }
}
