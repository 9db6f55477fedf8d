package struct PolicyError: Error, Hashable, CustomStringConvertible {
    /// Each like `gateway.yaml:4: routes[0].to: …`.
    package let problems: [String]

    package var description: String { problems.joined(separator: "\n") }

    package init(problems: [String]) { self.problems = problems }

    package init(_ message: String, file: String, line: Int? = nil) {
        problems = ["\(file)\(line.map { ":\($0)" } ?? ""): \(message)"]
    }
}
