import Foundation

/// Samples of the pages in docs/, and the code that they are copied from.
public enum PageSamples {
    /// Returns the excerpts between the marker lines `start` and `end`, without the markers and common indentation.
    /// `path` is relative to the repository's root.
    public static func blocks(of path: String, from start: String, to end: String) throws -> [String] {
        var (blocks, block): ([String], [Substring]?) = ([], nil)
        let text = try String(contentsOf: ForeignProgram.repository.appending(path: path), encoding: .utf8)
        for line in text.split(separator: "\n", omittingEmptySubsequences: false) {
            let trimmed = line.trimmingCharacters(in: .whitespaces)
            if trimmed == start {
                block = []
            } else if trimmed == end, let lines = block {
                let margin = lines.filter { !$0.isEmpty }.map { $0.prefix { $0 == " " }.count }.min() ?? 0
                blocks.append(lines.map { $0.dropFirst(margin) }.joined(separator: "\n"))
                block = nil
            } else {
                block?.append(line)
            }
        }
        return blocks
    }

    /// Returns the excerpts that appear in no Swift sample of `page`. Indentation is ignored, because a page may wrap an
    /// excerpt in a function.
    ///
    /// - Throws: `ForeignProgram.Failed` if `excerpts` is empty, which means that their markers were lost.
    public static func missing(_ excerpts: [String], from page: String) throws -> [String] {
        guard !excerpts.isEmpty else { throw ForeignProgram.Failed(description: "no excerpts to find in \(page)") }
        let samples = try blocks(of: page, from: "```swift", to: "```").map(unindented)
        return excerpts.filter { excerpt in !samples.contains { $0.contains(unindented(excerpt)) } }
    }

    private static func unindented(_ code: String) -> String {
        "\n" + code.split(separator: "\n").map { $0.trimmingCharacters(in: .whitespaces) + "\n" }.joined()
    }
}
