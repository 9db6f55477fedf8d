import ApusRPC

extension Problem {
    /// 401, the same for an unknown address and a wrong password.
    static let invalidCredentials = Problem(
        "invalid-credentials", status: 401, title: "Invalid Credentials",
        detail: "The e-mail address or the password is wrong.",
        headers: ["WWW-Authenticate": #"Bearer realm="shop""#])

    /// The 409 of an order's step whose cause would mean nothing to the buyer, who gets the detail as the order's reason.
    static func rejectedStep(_ slug: String, title: String) -> Problem {
        Problem(slug, status: 409, title: title, detail: "We could not complete your order. Please order again.")
    }

    static func idempotencyKeyReuse(with difference: String) -> Problem {
        Problem(
            "idempotency-key-reuse", status: 422, title: "Idempotency Key Reuse",
            detail: "This Idempotency-Key was already used with \(difference). Use a new key.")
    }
}
