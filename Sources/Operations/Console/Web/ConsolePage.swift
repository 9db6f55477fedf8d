import ApusAlerting
import ApusConfig
import ApusCoordination
import ApusJSON
import ApusPromQL

/// The content of a page, which the console wraps in its layout.
public struct ConsolePage: Sendable {
    public var title: String
    /// The line below the title.
    public var subtitle: HTML
    /// The buttons and links beside the title.
    public var tools: HTML
    /// The part between the title and the content. It is never refreshed, so it can hold a filter form.
    public var controls: HTML
    /// How often the browser fetches the content again; nil for never. Refreshed content must not contain a form.
    public var refresh: Duration?
    public var content: HTML
    /// The HTTP status of the response.
    public var status: Int

    public init(
        title: String, subtitle: HTML = "", tools: HTML = "", controls: HTML = "", refresh: Duration? = nil,
        content: HTML, status: Int = 200
    ) {
        (self.title, self.subtitle, self.tools, self.controls) = (title, subtitle, tools, controls)
        (self.refresh, self.content, self.status) = (refresh, content, status)
    }

    /// Returns the page after `fill` has changed it. An expected error is shown below the controls, which keep their input.
    func completed(by fill: (inout ConsolePage) async throws -> Void) async throws -> ConsolePage {
        var page: ConsolePage = self
        do {
            try await fill(&page)
            return page
        } catch {
            return try PageFailure(error).shown(on: page)
        }
    }
}

struct PageFailure {
    private static let statuses: [ConfigError.Code: Int] = [
        .invalid: 422, .unauthenticated: 403, .denied: 403, .notFound: 404, .conflict: 409,
    ]

    let status: Int
    let message: String

    /// - Throws: `error`, if it is unexpected.
    init(_ error: any Error) throws {
        switch error {
        case let error as ConfigError: (status, message) = (Self.statuses[error.code] ?? 500, error.description)
        case let problem as Problem: (status, message) = (problem.status, problem.detail ?? problem.title)
        case let error as CoordinationError where error.code == .conflict: (status, message) = (409, error.message)
        case let error as CoordinationError:
            let outcome = error.mayHaveHappened ? " The change may have been applied: check the history." : ""
            (status, message) = (503, "The store failed: \(error.message).\(outcome)")
        case let error as QueryError: (status, message) = (error.code == .source ? 503 : 422, error.description)
        case let error as AlertingError:
            (status, message) = (error.code == .invalid ? 422 : error.code == .notFound ? 404 : 503, error.description)
        default: throw error
        }
    }

    var page: ConsolePage {
        ConsolePage(title: Problem(status: status).title, content: .notice(message, .bad), status: status)
    }

    func shown(on page: ConsolePage) -> ConsolePage {
        var page = page
        page.content = "\(HTML.notice(message, .bad))\(page.content)"
        page.status = status
        return page
    }
}
