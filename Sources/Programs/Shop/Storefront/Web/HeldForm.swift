import ApusApp
import ApusSecurity

/// A form that was submitted after its session had ended. The login page carries it in a hidden field.
///
/// A cookie would be too small for a description, and a URL would put addresses into logs.
struct HeldForm: Sendable {
    private static let fieldName: String = "held_form"

    /// The URL-encoded fields.
    private let text: String

    /// Takes the submitted fields without passwords. Returns nil if none is left, or if they are not from one of the shop's forms.
    init?(of request: StoreRequest) {
        guard request.isPost, request.isOwnForm(bindsSession: false) else { return nil }
        text = request.formText.split(separator: "&").filter { pair in
            let name: Substring = pair.prefix { $0 != "=" }
            return name != "csrf" && !name.hasSuffix("password")
        }.joined(separator: "&")
        if text.isEmpty { return nil }
    }

    /// Returns nil unless the request is the login of `LoginPages.page(holding:_:)`.
    init?(inLoginOf request: StoreRequest) {
        text = request[Self.fieldName]
        guard request.isPost, !text.isEmpty, request.isOwnForm(bindsSession: false) else { return nil }
    }

    var input: HTML { StoreParts.hidden(Self.fieldName, text) }

    /// Replaces the fields of a successful login with those of this form.
    func restore(to request: inout StoreRequest) throws {
        // No redirect follows, so the browser's history keeps the login. A new secret makes it useless after a logout.
        request.secret = Secrets.newToken()
        request.notice = "You are logged in again. Nothing was changed yet: check the form, and send it again."
        try request.read(form: text)
    }
}
