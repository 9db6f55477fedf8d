/// Joins the parts of an `HTML` literal. It follows the literal as a browser's tokenizer will (HTML standard, 13.2.5), to
/// escape each text for its place.
struct HTMLWriter {
    private enum State {
        case content, comment
        /// After `<`.
        case tagOpen
        case tagName
        /// In a tag, and outside the values of its attributes.
        case names
        /// After the equals sign of an attribute.
        case beforeValue
        case value
        /// In a `script` or `style` element.
        case code
    }

    private var output: [UInt8] = []
    private var state: State = .content
    /// The name of the last start tag, in lowercase.
    private var tag: [UInt8] = []
    /// The last name of an attribute, in lowercase.
    private var name: [UInt8] = []
    private var isNameComplete: Bool = false
    private var attribute: HTMLAttribute = HTMLAttribute(name: [], quote: nil, start: 0)
    /// Before its first tag, a literal may be a list of attributes for another literal, such as ` href='…'`.
    private var hasTag: Bool = false
    /// The length of `output` at the end of the last start tag.
    private var tagEnd: Int = 0

    init(capacity: Int) { output.reserveCapacity(capacity) }

    func finished() -> String {
        var writer: HTMLWriter = self
        if state == .value { writer.endValue() }
        return String(decoding: writer.output, as: UTF8.self)
    }

    mutating func append(literal bytes: UnsafeBufferPointer<UInt8>) {
        for index in bytes.indices {
            let byte: UInt8 = bytes[index]
            if state != .content || !hasTag || byte == UInt8(ascii: "<") { read(bytes[index...]) }
            output.append(byte)
        }
    }

    mutating func append(markup: String) {
        switch state {
        case .tagOpen, .tagName, .names, .beforeValue:
            var markup: String = markup
            markup.withUTF8 { append(literal: $0) }
        case .value:
            attribute.read(text: markup, after: output)
            output += markup.utf8
        case .content, .comment, .code:
            name.removeAll()
            output += markup.utf8
        }
    }

    mutating func append(text: String) {
        switch state {
        case .content, .comment:
            name.removeAll()
            // A browser drops a line break that directly follows these tags.
            if text.utf8.first == 0x0A, output.count == tagEnd, isTag("textarea") || isTag("pre") {
                output.append(0x0A)
            }
            appendEscaped(text)
        case .tagOpen:
            // Text must not choose an element, so `<\(address)>` is shown with its brackets.
            output.removeLast()
            state = .content
            appendEscaped("<" + text)
        case .tagName, .names:
            let isNames: Bool = text.utf8.allSatisfy { Self.isNameByte($0) || $0 == 0x20 }
            if isNames { append(markup: text) }
        case .beforeValue:
            // Without a value, the next attribute would take its place.
            if text.isEmpty { return append(markup: "''") }
            beginValue(quote: nil)
            append(text: text)
        case .value:
            let encoded: String = attribute.encoded(text)
            attribute.read(text: encoded, after: output)
            appendEscaped(encoded, isUnquoted: attribute.quote == nil)
        case .code:
            output += (isTag("script") ? HTMLAttribute.script(text) : HTMLAttribute.style(text)).utf8
        }
    }

    /// Moves past the first byte of `rest`, which is not yet in `output`.
    private mutating func read(_ rest: Slice<UnsafeBufferPointer<UInt8>>) {
        let byte: UInt8 = rest[rest.startIndex]
        switch state {
        case .content where byte == UInt8(ascii: "<"):
            hasTag = true
            state = rest.starts(with: "<!--".utf8) ? .comment : .tagOpen
        case .content: readBeforeFirstTag(byte)
        case .comment:
            if byte == UInt8(ascii: ">"), output.suffix(2).elementsEqual("--".utf8) { state = .content }
        case .tagOpen where Self.isLetter(byte):
            tag = [Self.lowercased(byte)]
            state = .tagName
        case .tagOpen:
            state = .content
            read(rest)
        case .tagName where Self.endsName(byte):
            beginNames()
            read(rest)
        case .tagName: tag.append(Self.lowercased(byte))
        case .names: readBetweenValues(byte)
        case .beforeValue where Self.isQuote(byte): beginValue(quote: byte)
        case .beforeValue where Self.isSpace(byte): break
        case .beforeValue:
            beginValue(quote: nil)
            read(rest)
        case .value where byte == attribute.quote: endValue()
        case .value where endsValueEarly(byte):
            endValue()
            read(rest)
        case .value: attribute.read(literal: byte)
        case .code:
            guard byte == UInt8(ascii: "<") else { return }
            if rest.dropFirst().lazy.map(Self.lowercased).starts(with: [UInt8(ascii: "/")] + tag) { state = .content }
        }
    }

    /// Looks for `name="`. Anything less is probably content.
    private mutating func readBeforeFirstTag(_ byte: UInt8) {
        guard !hasTag else { return }
        let followsEquals: Bool = name.last == UInt8(ascii: "=")
        if followsEquals, Self.isQuote(byte) {
            name.removeLast()
            return beginValue(quote: byte)
        }
        if followsEquals || Self.isSpace(byte) { name.removeAll(keepingCapacity: true) }
        if !Self.isSpace(byte) { name.append(Self.lowercased(byte)) }
    }

    private mutating func readBetweenValues(_ byte: UInt8) {
        if byte == UInt8(ascii: ">") {
            state = isTag("script") || isTag("style") ? .code : .content
            tagEnd = output.count + 1
        } else if byte == UInt8(ascii: "=") {
            state = .beforeValue
        } else if Self.endsName(byte) {
            isNameComplete = true
        } else {
            if isNameComplete { beginNames() }
            name.append(Self.lowercased(byte))
        }
    }

    private mutating func beginNames() {
        state = .names
        name.removeAll(keepingCapacity: true)
        isNameComplete = false
    }

    private mutating func beginValue(quote: UInt8?) {
        attribute = HTMLAttribute(name: name, quote: quote, start: output.count + (quote == nil ? 0 : 1))
        state = .value
    }

    /// Returns whether a byte ends a value without being its closing quote.
    private func endsValueEarly(_ byte: UInt8) -> Bool {
        // What looked like an attribute was content after all.
        if !hasTag { return byte == UInt8(ascii: "<") }
        return attribute.quote == nil && (Self.isSpace(byte) || byte == UInt8(ascii: ">"))
    }

    private mutating func endValue() {
        if attribute.isUnsafe(in: output) { output.replaceSubrange(attribute.start..., with: "about:invalid".utf8) }
        beginNames()
        if !hasTag { state = .content }
    }

    /// It works on bytes, because a quote with a combining mark is another `Character`, but still ends an attribute.
    private mutating func appendEscaped(_ text: String, isUnquoted: Bool = false) {
        for byte in text.utf8 {
            switch Unicode.Scalar(byte) {
            case "&", "<", ">", "\"", "'": output += "&#\(byte);".utf8
            case _ where isUnquoted && Self.isSpace(byte): output += "&#\(byte);".utf8
            default: output.append(byte)
            }
        }
    }

    private func isTag(_ name: String) -> Bool { tag.elementsEqual(name.utf8) }

    static func lowercased(_ byte: UInt8) -> UInt8 { isLetter(byte) ? byte | 0x20 : byte }
    static func isNameByte(_ byte: UInt8) -> Bool { isLetter(byte) || (0x30...0x39).contains(byte) || byte == 0x2D }
    private static func isLetter(_ byte: UInt8) -> Bool { (0x61...0x7A).contains(byte | 0x20) }
    private static func isSpace(_ byte: UInt8) -> Bool { byte == 0x20 || (0x09...0x0D).contains(byte) }
    private static func isQuote(_ byte: UInt8) -> Bool { byte == UInt8(ascii: "\"") || byte == UInt8(ascii: "'") }

    private static func endsName(_ byte: UInt8) -> Bool {
        isSpace(byte) || byte == UInt8(ascii: "/") || byte == UInt8(ascii: ">")
    }
}
