import ApusText
import CYaml

/// Reads YAML from libyaml's events. Yams' own composer has no bound on nesting, and its errors quote the text, which may
/// be secret.
package struct YAMLDocuments {
    private struct Event {
        let type: yaml_event_type_t
        let line: Int
        var anchor: String?
        var text = ""
        /// Neither quoted nor tagged.
        var isPlain = false
        var lastLine: Int = 0
    }

    private let parser: UnsafeMutablePointer<yaml_parser_t>
    private let bytes: UnsafeBufferPointer<UInt8>
    private let checksPasting: Bool
    private var anchors: [String: ConfigNode] = [:]
    private var mergedMembers = 0
    private static let maximumMergedMembers = 100_000
    /// All documents of a file together may expand to the limit of one, plus this many bytes for each byte of the file.
    private static let maxExpansionFactor = 16

    package static func read(_ text: String) throws(DocumentError) -> [ConfigNode] {
        try read(text, checksPasting: false)
    }

    /// Reads documents, and rejects characters that look like syntax but would become text.
    package static func readCheckingPasting(_ text: String) throws(DocumentError) -> [ConfigNode] {
        try read(text, checksPasting: true)
    }

    private static func read(_ text: String, checksPasting: Bool) throws(DocumentError) -> [ConfigNode] {
        guard !text.isEmpty else { return [] }
        try ConfigNode.checkMarks(in: text)
        let parser = UnsafeMutablePointer<yaml_parser_t>.allocate(capacity: 1)
        yaml_parser_initialize(parser)
        defer {
            yaml_parser_delete(parser)
            parser.deallocate()
        }
        return try Array(text.utf8).withUnsafeBufferPointer { bytes throws(DocumentError) in
            yaml_parser_set_input_string(parser, bytes.baseAddress, bytes.count)
            var reader = YAMLDocuments(parser: parser, bytes: bytes, checksPasting: checksPasting)
            var documents: [ConfigNode] = []
            let maxExpandedBytes = ConfigNode.maximumBytes + maxExpansionFactor * bytes.count
            var expandedBytes = 0
            while let event = try reader.next(until: YAML_STREAM_END_EVENT) {
                guard event.type == YAML_DOCUMENT_START_EVENT else { continue }
                reader.anchors = [:]
                let document = try reader.node(reader.next(), depth: 0)
                expandedBytes += document.bytes
                guard expandedBytes <= maxExpandedBytes else {
                    throw .invalid("the documents expand to more than \(maxExpandedBytes) bytes", line: document.line)
                }
                documents.append(document)
            }
            return documents
        }
    }

    private mutating func node(_ event: Event, depth: Int, keyLine: Int? = nil) throws(DocumentError) -> ConfigNode {
        if checksPasting, event.isPlain,
            let name = Self.falseSyntax(in: event.text, mayBeEntry: event.lastLine != keyLine)?.spelledOut
        {
            throw .invalid("\(name) would become part of the value; retype it, or quote the value", line: event.line)
        }
        try ConfigNode.check(depth: depth, line: event.line)
        let content: ConfigNode.Content
        switch event.type {
        case YAML_ALIAS_EVENT:
            if let node = event.anchor.flatMap({ anchors[$0] }) { return node }
            throw .invalid("an alias without an anchor; quote a value that begins with *", line: event.line)
        case YAML_SEQUENCE_START_EVENT:
            var nodes: [ConfigNode] = []
            while let element = try next(until: YAML_SEQUENCE_END_EVENT) {
                nodes.append(try node(element, depth: depth + 1))
            }
            content = .list(nodes)
        case YAML_MAPPING_START_EVENT: content = .mapping(try members(depth: depth + 1))
        default: content = event.isPlain ? Self.scalar(event.text) : .scalar(event.text, .string)
        }
        let node = try ConfigNode(content, line: event.line)
        if let anchor = event.anchor { anchors[anchor] = node }
        return node
    }

    private mutating func members(depth: Int) throws(DocumentError) -> [ConfigNode.Member] {
        var (own, merged) = ([ConfigNode.Member](), [ConfigNode.Member]())
        while let key = try next(until: YAML_MAPPING_END_EVENT) {
            guard key.type == YAML_SCALAR_EVENT else { throw .invalid("a key must be text", line: key.line) }
            let value = try node(next(), depth: depth, keyLine: key.line)
            guard key.isPlain, key.text == "<<" else {
                own.append(ConfigNode.Member(name: key.text, line: key.line, node: value))
                continue
            }
            let sources = if case .list(let nodes) = value.content { nodes } else { [value] }
            for source in sources {
                guard case .mapping(let members) = source.content else {
                    throw .invalid("<< merges mappings only", line: key.line)
                }
                mergedMembers += members.count + 1
                guard mergedMembers <= Self.maximumMergedMembers else {
                    throw .invalid("<< merges more than \(Self.maximumMergedMembers) keys", line: key.line)
                }
                merged += members
            }
        }
        var names = Set(own.map(\.name))
        return merged.filter { names.insert($0.name).inserted } + own
    }

    /// Returns the first character of an unquoted scalar that was probably meant as a space or a colon of the syntax.
    ///
    /// - Parameter mayBeEntry: the scalar is not on the line of its key, so `key: value` may have been meant.
    private static func falseSyntax(in text: String, mayBeEntry: Bool) -> Unicode.Scalar? {
        let scalars: [Unicode.Scalar] = Array(text.unicodeScalars)
        if mayBeEntry, scalars.first != "：", scalars.first(where: { !$0.isASCII || $0 == " " }) == "：" { return "：" }
        for (index, scalar) in scalars.enumerated() where scalar.isUnusualBlank {
            if index == 0 || index == scalars.count - 1 || scalars[index + 1] == "#" { return scalar }
            if mayBeEntry, scalars[index - 1] == ":" || scalars[index - 1] == "-" { return scalar }
        }
        return nil
    }

    /// Infers only nulls, true, false and numbers in JSON's syntax: `no` and `010` stay strings.
    private static func scalar(_ text: String) -> ConfigNode.Content {
        switch text {
        case "", "~", "null", "Null", "NULL": .scalar("", .null)
        case "true", "True", "TRUE", "false", "False", "FALSE": .scalar(text.lowercased(), .bool)
        default: .scalar(text, JSONDocument.isNumber(text) ? .number : .string)
        }
    }

    private func next(until end: yaml_event_type_t) throws(DocumentError) -> Event? {
        let event = try next()
        return event.type == end ? nil : event
    }

    private func next() throws(DocumentError) -> Event {
        var raw = yaml_event_t()
        guard yaml_parser_parse(parser, &raw) == 1 else { throw failure }
        defer { yaml_event_delete(&raw) }
        var event = Event(type: raw.type, line: raw.start_mark.line + 1)
        var anchor: UnsafeMutablePointer<yaml_char_t>?
        switch raw.type {
        case YAML_ALIAS_EVENT: anchor = raw.data.alias.anchor
        case YAML_SEQUENCE_START_EVENT: anchor = raw.data.sequence_start.anchor
        case YAML_MAPPING_START_EVENT: anchor = raw.data.mapping_start.anchor
        case YAML_SCALAR_EVENT:
            let scalar = raw.data.scalar
            anchor = scalar.anchor
            event.text = String(decoding: UnsafeBufferPointer(start: scalar.value, count: scalar.length), as: UTF8.self)
            try ConfigNode.checkMarks(in: event.text, line: event.line)
            event.lastLine = raw.end_mark.line + 1
            event.isPlain = scalar.plain_implicit == 1
            if scalar.tag != nil, scalar.length == 0, scalar.style == YAML_PLAIN_SCALAR_STYLE {
                throw .invalid("a tag without a value; quote a value that begins with !", line: event.line)
            }
        default: break
        }
        event.anchor = anchor.map { String(cString: $0) }
        return event
    }

    private var failure: DocumentError {
        let state = parser.pointee
        let line =
            state.error == YAML_READER_ERROR
            ? bytes.prefix(state.problem_offset).count { $0 == 0x0A } : state.problem_mark.line
        let text = bytes.split(separator: 0x0A, omittingEmptySubsequences: false).dropFirst(line).first
        if text?.first(where: { $0 != 0x20 }) == 0x09 {
            return .invalid("indented with a tab; YAML allows only spaces", line: line + 1)
        }
        let problem = state.problem.map { String(cString: $0) } ?? "not YAML"
        let context = state.context.map { " \(String(cString: $0)) from line \(state.context_mark.line + 1)" } ?? ""
        // The parser often reports the line after the cause.
        let near: ArraySlice<Substring> = String(decoding: bytes, as: UTF8.self).lines.prefix(line + 1).suffix(2)
        let hints: [String] = zip(near.indices, near).compactMap { index, text in
            let scalar: Unicode.Scalar? = text.unicodeScalars.first { $0 == "：" || $0.isUnusualBlank }
            return scalar.map { "; line \(index + 1) has \($0.spelledOut)" }
        }
        return .invalid(problem + context + (hints.first ?? ""), line: line + 1)
    }
}
