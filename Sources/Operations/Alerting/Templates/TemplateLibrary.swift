import ApusDocuments
import ApusText
import Foundation

/// The named templates of notifications: the default ones, and those of the files in `templates`.
struct TemplateLibrary {
    private static let maxFiles: Int = 1_000

    private(set) var definitions: [String: [GoTemplate.Node]] = [:]
    private(set) var warnings: [String] = []

    /// Reads the files that match the patterns. A later definition replaces an earlier one.
    init(patterns: [PolicyNode]) throws {
        try parse(PolicyText(name: "default.tmpl", text: Self.defaults))
        for pattern in patterns {
            let paths: [String] = Self.files(matching: pattern.resolve(try pattern.string()))
            guard paths.count <= Self.maxFiles else { throw pattern.error("matches more than \(Self.maxFiles) files") }
            if paths.isEmpty { warnings.append(pattern.error("no file matches \(try pattern.string())").description) }
            for file in try PolicyText.read(paths) { try parse(file) }
        }
    }

    private mutating func parse(_ file: PolicyText) throws {
        guard !CombiningMarks.exceed(in: file.text) else { throw PolicyError(CombiningMarks.excess(), file: file.name) }
        var parser = TemplateParser(file.text, purpose: .notice, definitions: definitions, isFile: true)
        do {
            // Go names the text outside of definitions after its file.
            let nodes: [GoTemplate.Node] = try parser.template()
            parser.define(URL(filePath: file.name).lastPathComponent, as: nodes)
        } catch {
            throw PolicyError("\(error)", file: file.name, line: parser.line)
        }
        warnings += parser.warnings.map { PolicyError($0.message, file: file.name, line: $0.line).description }
        definitions = parser.definitions
    }

    /// Returns the sorted paths, without directories.
    private static func files(matching pattern: String) -> [String] {
        var found: glob_t = glob_t()
        defer { globfree(&found) }
        guard glob(pattern, GLOB_MARK, nil, &found) == 0 else { return [] }
        let paths: [String] = (0..<Int(found.gl_pathc)).compactMap { found.gl_pathv[$0].map { String(cString: $0) } }
        return paths.filter { !$0.hasSuffix("/") }.sorted()
    }
}
