public import ApusCoordination
import ApusDocuments
import ApusText

extension ConfigFormat {
    /// The longest file, in bytes of UTF-8.
    package static let maximumBytes = DocumentFile.maxBytes

    /// Returns the items of a file, in file order.
    ///
    /// - Parameter profiles: a document with `spring.config.activate.on-profile` applies only if it matches these. A
    ///   document with `on-cloud-platform` applies only if that is `none`.
    /// - Throws: `.invalid`, with the line.
    public func items(in text: String, profiles: [String] = []) throws(ConfigError) -> [ConfigItem] {
        Self.merge(try documents(in: text), profiles: profiles)
    }

    /// Returns the text of a file with these items; `.text` is written as properties.
    package func render(_ items: [ConfigItem]) -> String {
        switch self {
        case .yaml: ItemTree(items).yamlLines.map { $0 + "\n" }.joined()
        case .json: ItemTree(items).json() + "\n"
        case .properties, .text: items.map { PropertiesFile.line($0.key, $0.value) + "\n" }.joined()
        }
    }

    /// - Parameter isStored: skips the checks for pasted characters, because a published file must stay readable.
    func documents(in text: String, isStored: Bool = false) throws(ConfigError) -> [[LocatedItem]] {
        guard text.utf8.count <= Self.maximumBytes else {
            throw .invalid("the file has \(text.utf8.count) bytes, the limit is \(Self.maximumBytes)")
        }
        try ConfigError.checkMarks(in: text)
        let text = text.withoutByteOrderMark
        guard self == .text || !text.hasPrefix("```") else {
            throw .invalid("remove the Markdown fence (```) around the file", line: 1)
        }
        let documents = try parse(text, checksPasting: !isStored)
        for located in documents.joined() where !isStored {
            guard let blank = located.item.key.unicodeScalars.first(where: \.isUnusualBlank) else { continue }
            throw .invalid("the key has \(blank.spelledOut)", line: located.lines.lowerBound, key: located.item.key)
        }
        for located in documents.joined() where located.item.isProfileCondition {
            guard ProfileExpression.evaluate(located.item.value, with: []) == nil else { continue }
            throw .invalid(
                "expected profiles, as in prod & !(eu | us)", line: located.lines.lowerBound, key: located.item.key)
        }
        return documents
    }

    private func parse(_ text: String, checksPasting: Bool) throws(ConfigError) -> [[LocatedItem]] {
        switch self {
        case .text: []
        case .properties:
            try Self.bounded(PropertiesFile(text, checksPasting: checksPasting).documents()).map {
                document throws(ConfigError) in
                try document.items.expandingLists()
            }
        case .json: [try ConfigError.rethrowing(JSONDocument.read, text).flattened()]
        case .yaml:
            try Self.bounded(
                ConfigError.rethrowing(checksPasting ? YAMLDocuments.readCheckingPasting : YAMLDocuments.read, text)
            ).map { node throws(ConfigError) in
                try node.flattened()
            }
        }
    }

    private static let maximumDocuments = 32

    private static func bounded<Document>(_ documents: [Document]) throws(ConfigError) -> [Document] {
        if documents.count <= maximumDocuments { return documents }
        throw .invalid("the file has \(documents.count) documents, the limit is \(maximumDocuments)")
    }

    static func merge(_ documents: [[LocatedItem]], profiles: [String]) -> [ConfigItem] {
        // The result is stored, so it must not depend on where the publisher runs.
        active(documents, profiles: profiles, platform: .bare).reduce([]) { $0.overridden(by: $1) }
    }

    static func active(_ documents: [[LocatedItem]], profiles: [String], platform: CloudPlatform) -> [[ConfigItem]] {
        documents.map(\.effectiveItems).filter { items in
            let conditions = items.filter(\.isProfileCondition)
            let hasProfile: Bool = conditions.contains { ProfileExpression.evaluate($0.value, with: profiles) == true }
            return (conditions.isEmpty || hasProfile)
                && items.allSatisfy { !$0.isPlatformCondition || CloudPlatform($0.value) == platform }
        }
    }
}

extension String {
    var withoutByteOrderMark: String { String(unicodeScalars.drop { $0 == "\u{FEFF}" }) }
}
