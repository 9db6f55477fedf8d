/// One expansion of a `GoTemplate`.
struct TemplateRun {
    private typealias Failure = TemplateValue.Failure

    private enum Flow { case next, `break`, `continue` }

    private let template: GoTemplate
    private let scope: TemplateScope
    /// The innermost last.
    private var variables: [(name: String, value: TemplateValue)] = []
    private var output = ""
    private var steps = 0
    private var depth = 0

    init(_ template: GoTemplate, scope: TemplateScope) { (self.template, self.scope) = (template, scope) }

    mutating func expand(_ data: TemplateValue) throws -> String {
        variables = try template.purpose.variables.map { ($0, try data.field($1)) }
        _ = try run(template.nodes, with: [("$", data), (".", data)])
        return output
    }

    private mutating func run(_ nodes: [GoTemplate.Node], with own: [(name: String, value: TemplateValue)] = []) throws
        -> Flow
    {
        let outer = variables.count
        variables += own
        depth += 1
        defer {
            variables.removeLast(variables.count - outer)
            depth -= 1
        }
        guard depth <= 2 * GoTemplate.maxDepth else { throw Failure("templates call each other too deeply") }
        try spend(1)
        for node in nodes {
            let flow = try run(node)
            guard output.utf8.count <= GoTemplate.maxBytes else {
                throw Failure("more than \(GoTemplate.maxBytes) bytes")
            }
            if flow != .next { return flow }
        }
        return .next
    }

    private mutating func run(_ node: GoTemplate.Node) throws -> Flow {
        switch node {
        case .text(let text): output += text
        case .break: return .break
        case .continue: return .continue
        case .template(let name, let term):
            let data = try value(term)
            _ = try run(template.definitions[name] ?? [], with: [("$", data), (".", data)])
        case .action(let action):
            let value = try value(action.term)
            if action.variables.isEmpty { output += value.text }
            for name in action.variables {
                if !action.declares, let index = variables.lastIndex(where: { $0.name == name }) {
                    variables[index].value = value
                } else {
                    variables.append((name, value))
                }
            }
        case .block(let control, let action, let body, let otherwise):
            let value = try value(action.term)
            let own = action.variables.map { (name: $0, value: value) }
            guard control == .range else {
                return try value.isTrue
                    ? run(body, with: own + (control == .with ? [(".", value)] : [])) : run(otherwise, with: own)
            }
            let elements = try value.elements()
            if elements.isEmpty { return try run(otherwise, with: own) }
            for (key, element) in elements {
                let own = zip(action.variables.reversed(), [element, key]).map { (name: $0, value: $1) }
                if try run(body, with: own + [(".", element)]) == .break { break }
            }
        }
        return .next
    }

    private mutating func value(_ term: GoTemplate.Term) throws -> TemplateValue {
        try spend(1)
        switch term {
        case .constant(let value): return value
        case .variable(let name): return variables.last { $0.name == name }?.value ?? .nothing
        case .field(let owner, let name): return try value(owner).field(name, hasMethods: template.purpose == .notice)
        case .call(let name, let terms):
            var arguments: [TemplateValue] = []
            for term in terms {
                let argument = try value(term)
                if name == "and" && !argument.isTrue || name == "or" && argument.isTrue { return argument }
                arguments.append(argument)
            }
            if name == "query" { try spend(GoTemplate.maxSteps / 100) }
            let result = try TemplateFunction.all[name]?.body(arguments, scope) ?? .nothing
            if case .string(let text) = result, text.utf8.count > GoTemplate.maxBytes {
                throw Failure("more than \(GoTemplate.maxBytes) bytes")
            }
            // Lists can be put into each other, so that their size doubles with each step.
            if name == "args" { try spend(result.text.utf8.count / 2) }
            return result
        }
    }

    private mutating func spend(_ count: Int) throws {
        steps += count
        guard steps <= GoTemplate.maxSteps else { throw Failure("more than \(GoTemplate.maxSteps) steps") }
    }
}
