public import ApusCoordination
import ApusDocuments
import ApusText

extension ConfigFormat {
    /// The longest file, in bytes of UTF-8.
    public static let maximumBytes = DocumentFile.maxBytes

    /// The values of a file, in its order.
    ///
    /// - Parameter profiles: a document with `spring.config.activate.on-profile` counts only if it names one.
    /// - Throws: `.invalid`, with the line.
    public func items(in text: String, profiles: [String] = []) throws(ConfigRefusal) -> [ConfigItem] {
        Self.merge(try documents(in: text), profiles: profiles)
    }

    /// A file with these items; `.text` is written as properties.
    public func render(_ items: [ConfigItem]) -> String {
        switch self {
        case .yaml: ItemTree(items).yamlLines.map { $0 + "\n" }.joined()
        case .json: ItemTree(items).json() + "\n"
        case .properties, .text: items.map { PropertiesFile.line($0.key, $0.value) + "\n" }.joined()
        }
    }

    /// The text of a file in UTF-8, UTF-16 or UTF-32. Properties can also be in ISO 8859-1, as in Java.
    ///
    /// - Throws: `.invalid`.
    public func text(of bytes: [UInt8]) throws(ConfigRefusal) -> String {
        do {
            return try TextFile.decode(bytes)
        } catch {
            // These would be control characters, so the file is in yet another encoding.
            guard self == .properties, !bytes.contains(where: { $0 == 0 || (0x80..<0xA0).contains($0) }) else {
                throw .invalid(error.description)
            }
            return String(String.UnicodeScalarView(bytes.map(Unicode.Scalar.init)))
        }
    }

    func documents(in text: String) throws(ConfigRefusal) -> [[LocatedItem]] {
        guard text.utf8.count <= Self.maximumBytes else {
            throw .invalid("the file has \(text.utf8.count) bytes, the limit is \(Self.maximumBytes)")
        }
        try ConfigRefusal.checkMarks(in: text)
        let text = text.withoutByteOrderMark
        guard self == .text || !text.hasPrefix("```") else {
            throw .invalid("remove the Markdown fence (```) around the file", line: 1)
        }
        let documents = try parse(text)
        for located in documents.joined() where located.item.isProfileCondition {
            guard ProfileExpression.evaluate(located.item.value, with: []) == nil else { continue }
            throw .invalid(
                "expected profiles, as in prod & !(eu | us)", line: located.lines.lowerBound, key: located.item.key)
        }
        return documents
    }

    private func parse(_ text: String) throws(ConfigRefusal) -> [[LocatedItem]] {
        switch self {
        case .text: []
        case .properties: try Self.bounded(PropertiesFile(text).documents()).map(\.items)
        case .json: [try ConfigRefusal.rethrowing(JSONDocument.read, text).flattened()]
        case .yaml:
            try Self.bounded(ConfigRefusal.rethrowing(YAMLDocuments.read, text)).map { node throws(ConfigRefusal) in
                try node.flattened()
            }
        }
    }

    private static let maximumDocuments = 32

    private static func bounded<Document>(_ documents: [Document]) throws(ConfigRefusal) -> [Document] {
        if documents.count <= maximumDocuments { return documents }
        throw .invalid("the file has \(documents.count) documents, the limit is \(maximumDocuments)")
    }

    static func merge(_ documents: [[LocatedItem]], profiles: [String]) -> [ConfigItem] {
        documents.map { $0.map(\.item) }.reduce([]) { merged, items in
            let conditions = items.filter(\.isProfileCondition)
            let isActive = conditions.contains { ProfileExpression.evaluate($0.value, with: profiles) == true }
            return conditions.isEmpty || isActive ? merged.overridden(by: items) : merged
        }
    }
}

extension String {
    var withoutByteOrderMark: String { String(unicodeScalars.drop { $0 == "\u{FEFF}" }) }
}
