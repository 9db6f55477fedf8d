public import Foundation

/// Markup, written as a string literal. A route can return it.
///
/// Only the literal becomes tags. An interpolated `String` is escaped for the place where it stands:
///
/// | place | the text |
/// | --- | --- |
/// | content, and the value of an attribute | is shown as it is |
/// | the start of a URL, as in `href="\(link)"` | must be relative, or use `http`, `https`, `mailto` or `tel`; otherwise the URL becomes `about:invalid` |
/// | after literal text in a URL, as in `href="/tags/\(tag)"` | is percent-encoded |
/// | a script, or an attribute such as `onclick` | is escaped as the content of a JavaScript string |
/// | a style | is escaped as one CSS value |
/// | between attributes | is left out unless it consists of names, such as `checked` |
///
/// Each literal is read by itself, so close a tag in the literal that opens it, and put quotes around attributes.
public struct HTML: ExpressibleByStringInterpolation, Equatable, Sendable {
    /// The markup.
    public let text: String

    public init(stringLiteral literal: StaticString) {
        text = literal.description
    }

    public init(stringInterpolation: StringInterpolation) {
        text = stringInterpolation.writer.finished()
    }

    /// Takes text as markup. Use it only for text that you trust, such as the output of a sanitizer.
    public init(unescaped text: String) {
        self.text = text
    }

    /// The values that a literal can contain.
    public struct StringInterpolation: StringInterpolationProtocol {
        fileprivate var writer: HTMLWriter

        public init(literalCapacity: Int, interpolationCount: Int) {
            writer = HTMLWriter(capacity: literalCapacity)
        }

        public mutating func appendLiteral(_ literal: StaticString) {
            literal.withUTF8Buffer { writer.append(literal: $0) }
        }

        /// Adds text, which is escaped.
        public mutating func appendInterpolation(_ plain: String) { writer.append(text: plain) }

        /// Adds a number.
        public mutating func appendInterpolation(_ number: some BinaryInteger) { append(number: String(number)) }

        /// Adds a number, with as many digits as it needs.
        @_disfavoredOverload
        public mutating func appendInterpolation(_ number: Double) { append(number: String(number)) }

        /// Adds a number, with as many digits as it needs.
        @_disfavoredOverload
        public mutating func appendInterpolation(_ number: Decimal) { append(number: number.description) }

        /// Adds a UUID in lowercase, as JSON and databases have it.
        public mutating func appendInterpolation(_ id: UUID) { writer.append(text: id.uuidString.lowercased()) }

        /// Adds markup, or nothing for nil.
        public mutating func appendInterpolation(_ markup: HTML?) {
            if let markup { writer.append(markup: markup.text) }
        }

        /// Adds each of `markups`, without a separator.
        public mutating func appendInterpolation(_ markups: [HTML]) {
            for markup in markups { writer.append(markup: markup.text) }
        }

        /// Adds `markup` if the condition holds.
        public mutating func appendInterpolation(if condition: Bool, _ markup: HTML) {
            if condition { writer.append(markup: markup.text) }
        }

        private mutating func append(number: String) {
            var number: String = number
            number.withUTF8 { writer.append(literal: $0) }
        }
    }
}
