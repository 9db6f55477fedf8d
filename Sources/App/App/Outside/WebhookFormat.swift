import ApusPrimitives
import ApusRuntime
import Crypto
import Foundation
import HTTPTypes
import NIOCore

/// The way in which a sender signs its webhooks with HMAC-SHA256.
public enum WebhookFormat: Sendable, Equatable {
    /// `Stripe-Signature: t=…,v1=…`, which signs the timestamp too.
    case stripe
    /// Standard Webhooks: `webhook-signature`, which signs `webhook-id` and `webhook-timestamp` too.
    case standard
    /// A header with a prefix and the code of the body in lowercase hexadecimal.
    case hex(header: String, prefix: String = "")
    /// A header with the code of the body in Base64.
    case base64(header: String)

    /// GitHub's format: `X-Hub-Signature-256: sha256=…`. It has no timestamp, so it does not prevent replays.
    public static let gitHub: WebhookFormat = .hex(header: "X-Hub-Signature-256", prefix: "sha256=")
    /// Shopify's format: `X-Shopify-Hmac-Sha256`. It has no timestamp, so it does not prevent replays.
    public static let shopify: WebhookFormat = .base64(header: "X-Shopify-Hmac-Sha256")

    /// Returns a signature as the header lists it, such as `v1=…`, for a test or for sending a webhook.
    ///
    /// - Parameter timestamp: the seconds since 1970.
    /// - Throws: `AppError` if the secret is empty, or for `standard` is not Base64 after an optional `whsec_`.
    public func signature(of body: [UInt8], secret: SecretValue, timestamp: Int64 = 0, id: String = "") throws -> String
    {
        let text: String = secret.reveal()
        let digits: String = text.trimmingPrefix("whsec_").filter { $0 != "=" }
        let padded: String = digits + String(repeating: "=", count: -digits.count & 3)
        guard let key = self == .standard ? Data(base64Encoded: padded) : Data(text.utf8), !key.isEmpty else {
            throw AppError("the secret of a webhook is empty, or for Standard Webhooks not in Base64")
        }
        let head: String = self == .stripe ? "\(timestamp)." : self == .standard ? "\(id).\(timestamp)." : ""
        let code = Data(HMAC<SHA256>.authenticationCode(for: Array(head.utf8) + body, using: SymmetricKey(data: key)))
        return switch self {
        case .stripe: "v1=" + code.hexDigits
        case .standard: "v1," + code.base64EncodedString()
        case .hex(_, let prefix): prefix + code.hexDigits
        case .base64: code.base64EncodedString()
        }
    }
}

extension ComponentContext {
    /// Checks the signature of a webhook in constant time, and returns its raw body.
    ///
    /// - Parameters:
    ///   - secrets: any of them may match, as during a rotation. Those that are nil are skipped.
    ///   - tolerance: how far a signed timestamp may be from `clock`, in either direction.
    /// - Throws: `Problem` 401; 413 for a body over the limit of the route; the errors of `WebhookFormat.signature`.
    public func verifyWebhook(
        _ request: Request, context: ServiceContext, format: WebhookFormat, secrets: [SecretValue?],
        tolerance: Duration = .seconds(300)
    ) async throws -> [UInt8] {
        func items(of name: String, separator: Character = " ") -> [String] {
            let values: [String] = HTTPField.Name(name).map { request.headers[values: $0] } ?? []
            return values.flatMap { $0.utf8.split { $0 == separator.asciiValue } }.compactMap { String($0) }
        }
        let given: [String] =
            switch format {
            case .stripe: items(of: "Stripe-Signature", separator: ",")
            case .standard: items(of: "webhook-signature")
            case .hex(let header, _), .base64(let header): items(of: header, separator: ",")
            }
        let times: [Int64] =
            format == .stripe
            ? given.compactMap { $0.hasPrefix("t=") ? Int64($0.dropFirst(2)) : nil }
            : format == .standard ? items(of: "webhook-timestamp").compactMap { Int64($0) } : [clock.seconds]
        guard let time = times.first, time >= 0, .seconds(abs(clock.seconds - time)) <= tolerance else {
            throw Problem(status: 401, detail: "The timestamp of the webhook is missing, or too far from now.")
        }
        let body: [UInt8] = Array(try await request.body.collect(upTo: context.maxUploadSize).readableBytesView)
        let id: String = items(of: "webhook-id").joined(separator: " ")
        for case let secret? in secrets {
            let expected = SecretValue(try format.signature(of: body, secret: secret, timestamp: time, id: id))
            if given.contains(where: { SecretValue($0) == expected }) { return body }
        }
        throw Problem(status: 401, detail: "The signature of the webhook is missing or wrong.")
    }
}
