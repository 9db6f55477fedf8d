import ApusApp

struct StorePage: Sendable {
    var title: String
    var subtitle: HTML = ""
    /// The links or the search form beside the title.
    var tools: HTML = ""
    var isNarrow: Bool = false
    /// Whether the browser keeps updating the page. With JavaScript, only elements with an ID and `data-live` change.
    var isLive: Bool = false
    var content: HTML
    /// The error that sets the status and headers of the response.
    var problem: Problem?
}

extension StorePage {
    init(_ problem: Problem, retryAt target: String) {
        let mayRetry: Bool = problem.status >= 429 || problem.slug == "form-expired"
        self.init(
            title: problem.heading, subtitle: "\(problem.explanation)", isNarrow: true,
            content: """
                <p class='row'>\(if: mayRetry, .action("Try again", to: target))\(StoreParts.button("Back to the shop", to: "/"))</p>
                """, problem: problem)
    }
}

extension HTML {
    static func action(_ text: String, to target: String) -> HTML {
        "<a class='button primary' href='\(target)'>\(text)</a>"
    }

    static func price(_ amount: Money) -> HTML { "<span class='price'>\(amount.text(in: Money.currency))</span>" }
}
