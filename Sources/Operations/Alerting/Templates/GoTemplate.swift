/// A template of Go's `text/template`, with the functions of Prometheus and Alertmanager.
struct GoTemplate: Sendable {
    /// Decides which data there is.
    enum Purpose {
        case rule, notice

        var fields: [String] {
            self == .rule
                ? ["Labels", "Value", "ExternalLabels", "ExternalURL"]
                : ["Receiver", "Status", "Alerts", "GroupLabels", "CommonLabels", "CommonAnnotations", "ExternalURL"]
        }

        /// With the fields that they stand for.
        var variables: [String: String] {
            self == .rule
                ? [
                    "$labels": "Labels", "$value": "Value", "$externalLabels": "ExternalLabels",
                    "$externalURL": "ExternalURL",
                ] : [:]
        }
    }

    indirect enum Term: Sendable {
        case constant(TemplateValue)
        /// The dot is the variable ".".
        case variable(String)
        case field(Term, String)
        /// In a pipeline, what comes before is the last argument.
        case call(String, [Term])
    }

    /// A term, and the variables that get its value.
    struct Action {
        var variables: [String] = []
        var declares = true
        let term: Term
    }

    enum Node: Sendable {
        enum Control: String { case `if`, with, range }

        case text(String)
        case action(Action)
        case block(Control, Action, body: [Node], otherwise: [Node])
        case template(String, Term)
        case `break`, `continue`
    }

    /// Of the output, and of every text on the way to it.
    static let maxBytes = 1 << 18
    static let maxSteps = 100_000
    static let maxDepth = 32

    let purpose: Purpose
    let nodes: [Node]
    let definitions: [String: [Node]]

    /// - Throws: `TemplateValue.Failure` for wrong syntax, and for a function, variable or field that does not exist.
    init(_ text: String, for purpose: Purpose) throws {
        var parser = TemplateParser(text, purpose: purpose)
        (self.purpose, nodes) = (purpose, try parser.template())
        definitions = parser.definitions
    }

    /// As in Prometheus, a failure becomes the text: an alert is not lost over its wording.
    func text(for data: TemplateValue, in scope: TemplateScope) -> String {
        var run = TemplateRun(self, scope: scope)
        do { return try run.expand(data) } catch { return "<error expanding template: \(error)>" }
    }
}
