import ApusDocuments
import ApusPrimitives
import ApusResilience
import AsyncHTTPClient

/// One entry of a receiver's `…_configs`.
struct Integration: Sendable {
    enum Target {
        case http(any HTTPReceiver, HTTPSender)
        case mail(MailReceiver)
        case command(CommandReceiver)
        /// A kind that Alertmanager has and Apus does not. Each notification fails, so that it is logged and shown.
        case unsupported
    }

    /// Why an attempt failed. It names no URL and no password, so that it can be logged and shown.
    struct Failure: Error, CustomStringConvertible {
        let description: String
        /// Whether a retry would fail too.
        var isFinal = false
    }

    private static let defaultTimeout: Duration = .seconds(10)
    private static let httpKinds: [(name: String, type: any HTTPReceiver.Type)] = [
        ("webhook", WebhookReceiver.self), ("slack", SlackReceiver.self), ("pagerduty", PagerDutyReceiver.self),
        ("opsgenie", OpsgenieReceiver.self), ("telegram", TelegramReceiver.self), ("discord", DiscordReceiver.self),
        ("msteams", TeamsConnectorReceiver.self), ("msteamsv2", TeamsWorkflowReceiver.self),
    ]
    static let supportedKinds: [String] = httpKinds.map { $0.name } + ["email", "command"]
    static let unsupportedKinds: [String] = [
        "incidentio", "jira", "mattermost", "pushover", "rocketchat", "sns", "victorops", "webex", "wechat",
    ]
    static let commonFields = ["send_resolved", "timeout"]

    /// Such as `team/webhook[0]`.
    let name: String
    let sendsResolved: Bool
    /// The timeout of one attempt. For a mail, it is the timeout of each SMTP response.
    let timeout: Duration
    let target: Target

    var isSupported: Bool { if case .unsupported = target { false } else { true } }

    var isMail: Bool { if case .mail = target { true } else { false } }

    /// The addresses of a mail, each of which is tracked separately. Other integrations, and a mail whose addresses come
    /// from a template, have one unnamed recipient.
    var recipients: [String] {
        guard case .mail(let mail) = target else { return [""] }
        return mail.fixedRecipients ?? [""]
    }

    var logKeys: [String] { recipients.map(logKey) }

    func logKey(of recipient: String) -> String { recipient.isEmpty ? name : "\(name) \(recipient)" }

    static func all(of receiver: PolicyFields, in file: RoutingFile) throws -> [Integration] {
        try (supportedKinds + unsupportedKinds).flatMap { kind in
            try receiver.list("\(kind)_configs").enumerated().map { index, node in
                let fields = try PolicyFields(node)
                let given: Duration? = try fields["timeout"].flatMap { node in
                    // Alertmanager's timeouts are Go's durations, which lack days and weeks.
                    try (try? node.milliseconds(minimum: 1)).map { Duration.milliseconds($0) } ?? node.timeout()
                }
                let timeout: Duration = given ?? defaultTimeout
                return Integration(
                    name: "\(try receiver.require("name").string())/\(kind)[\(index)]",
                    sendsResolved: try fields["send_resolved"]?.bool() ?? !["email", "slack"].contains(kind),
                    timeout: timeout, target: try target(kind, node, timeout: timeout, in: file))
            }
        }
    }

    private static func target(_ kind: String, _ node: PolicyNode, timeout: Duration, in file: RoutingFile) throws
        -> Target
    {
        if kind == "email" { return .mail(try MailReceiver(node, timeout: timeout, in: file)) }
        if kind == "command" { return .command(try CommandReceiver(node)) }
        guard let type = httpKinds.first(where: { $0.name == kind })?.type else {
            file.warn(node, "this kind of receiver is not supported; its notifications will fail")
            return .unsupported
        }
        let fields = try ReceiverFields(node, allowing: commonFields + ["http_config"] + type.fields, in: file)
        let sender = try HTTPSender(fields.own["http_config"] ?? file.global?["http_config"], in: file)
        return .http(try type.init(fields), sender)
    }

    /// - Throws: the `Failure` of the last attempt.
    func deliver(_ message: NoticeMessage, progress: MailProgress, retry: RetryPolicy) async throws {
        var last: Failure?
        do {
            try await retry.run(classify: { ($0 as? Failure)?.isFinal == true ? .stop : .retry }) { _ in
                do { try await attempt(message, progress: progress) } catch {
                    let isLate = (error as? ResilienceError)?.code == .deadlineExceeded
                    // The long description quotes an invalid header, which may be a token.
                    let why = (error as? HTTPClientError)?.shortDescription ?? ErrorText.describe(error)
                    last =
                        error as? Failure
                        ?? Failure(description: isLate ? "no response within \(DurationText.rounded(timeout))" : why)
                    throw last ?? error
                }
            }
        } catch {
            throw last ?? error
        }
    }

    private func attempt(_ message: NoticeMessage, progress: MailProgress) async throws {
        switch target {
        case .http(let receiver, let sender):
            try await Deadline.within(timeout) {
                for request in try receiver.requests(for: Rendering(message, logger: progress.logger)) {
                    try receiver.check(try await sender.send(request))
                }
            }
        // The SMTP client has its own timeouts, since it must wait much longer once it has sent the text.
        case .mail(let mail): try await mail.send(Rendering(message, logger: progress.logger), progress: progress)
        case .unsupported: throw Failure(description: "this kind of receiver is not supported", isFinal: true)
        case .command(let command): try await Deadline.within(timeout) { try await command.send(message) }
        }
    }
}
