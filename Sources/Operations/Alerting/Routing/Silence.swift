package import ApusPromQL

/// Mutes the alerts that satisfy all of its matchers, for a time. Times are Unix milliseconds.
package struct Silence: Hashable, Codable, Sendable {
    /// The phase of a silence's life cycle.
    package enum State: String, Codable, Sendable { case pending, active, expired }

    static let maxTextBytes = 4_096

    package let id: String
    package let matchers: AlertMatchers
    package internal(set) var startsAt: Int64
    package internal(set) var endsAt: Int64
    package let createdBy: String
    package let comment: String
    /// Who ended it early.
    package internal(set) var expiredBy: String?

    package func state(at time: Int64) -> State { time >= endsAt ? .expired : time >= startsAt ? .active : .pending }

    func mutes(_ labels: Labels, at time: Int64) -> Bool { state(at: time) == .active && matchers.matches(labels) }
}

/// Conditions on the labels of an alert, as Alertmanager writes them: `alertname=HighErrorRate, service=~"order|cart"`.
package struct AlertMatchers: Hashable, Sendable, Codable, CustomStringConvertible {
    package let all: [LabelMatcher]

    package init(_ all: [LabelMatcher]) { self.all = all }

    /// Exactly these labels, for a silence of one alert.
    package init(equalTo labels: Labels) { all = labels.pairs.map { LabelMatcher($0.name, equals: $0.value) } }

    /// Parses matchers. Braces are optional, and so are the quotes of a name or a value without special characters.
    ///
    /// - Throws: `AlertingError`, which says what is wrong.
    package init(parsing text: String) throws(AlertingError) { try self.init(parsing: text, isStrict: true) }

    /// - Parameter isStrict: rejects `a='b'` and `a==b`, whose extra characters Alertmanager takes as part of the value.
    init(parsing text: String, isStrict: Bool) throws(AlertingError) {
        var rest = text.unicodeScalars[...].trimmed
        if rest.first == "{" { rest = rest.dropFirst().dropLast(rest.last == "}" ? 1 : 0).trimmed }
        var all: [LabelMatcher] = []
        while !rest.isEmpty { all.append(try Self.matcher(&rest, isStrict: isStrict)) }
        self.all = all
    }

    package init(from decoder: any Decoder) throws { try self.init(parsing: String(from: decoder)) }

    package func encode(to encoder: any Encoder) throws { try description.encode(to: encoder) }

    package func matches(_ labels: Labels) -> Bool { all.matches(labels) }

    package var description: String { "{\(all.map(\.description).joined(separator: ","))}" }

    private static func matcher(_ rest: inout Substring.UnicodeScalarView, isStrict: Bool) throws(AlertingError)
        -> LabelMatcher
    {
        let wrong = AlertingError(
            .invalid, "expected a matcher like service=\"order\", found \(String(rest.prefix(80)).quoted)")
        func take(until delimiters: String) -> String {
            let text = rest.prefix { !delimiters.unicodeScalars.contains($0) }
            rest = rest[text.endIndex...]
            return String(text.trimmed)
        }
        let quotedName: String? = takeQuoted(&rest)
        let name: String = quotedName ?? take(until: "=!")
        let isBare: Bool = !name.unicodeScalars.contains {
            $0.properties.isWhitespace || "{}~,\\\"'`".unicodeScalars.contains($0)
        }
        let kinds: [LabelMatcher.Kind] = [.regex, .notRegex, .notEqual, .equal]
        guard !name.isEmpty, quotedName != nil || isBare, !isStrict || !rest.starts(with: ["=", "="]),
            let kind = kinds.first(where: { rest.starts(with: $0.rawValue.unicodeScalars) })
        else { throw wrong }
        rest = rest.dropFirst(kind.rawValue.count).trimmed
        let quotedValue: String? = takeQuoted(&rest)
        let value: String = quotedValue ?? take(until: ",")
        if quotedValue == nil {
            let isSuspect: Bool =
                value.unicodeScalars.contains(where: "“”„".unicodeScalars.contains) || value.first == "'"
            guard !value.unicodeScalars.contains("\""), !(isStrict && isSuspect) else { throw wrong }
        }
        guard rest.isEmpty || rest.first == "," else { throw wrong }
        rest = rest.dropFirst().trimmed
        do { return try LabelMatcher(name, kind, value) } catch { throw AlertingError(.invalid, error.message) }
    }

    /// Consumes a string in double quotes, and the white space after it. Returns nil if there is none.
    private static func takeQuoted(_ rest: inout Substring.UnicodeScalarView) -> String? {
        guard rest.first == "\"" else { return nil }
        var isEscaped = false
        let inside = rest.dropFirst().prefix { scalar in
            defer { isEscaped = !isEscaped && scalar == "\\" }
            return isEscaped || scalar != "\""
        }
        guard inside.endIndex < rest.endIndex else { return nil }
        let literal: String = String(rest[...inside.endIndex])
        rest = rest[inside.endIndex...].dropFirst().trimmed
        // Alertmanager keeps a backslash that is not a valid escape, as in "\d+".
        return (try? QueryScanner.literal(startOf: literal)) ?? String(inside)
    }
}

extension Substring.UnicodeScalarView {
    var trimmed: Self {
        var rest = drop { $0.properties.isWhitespace }
        while rest.last?.properties.isWhitespace == true { rest = rest.dropLast() }
        return rest
    }
}
