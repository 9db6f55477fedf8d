extension PolicyNode {
    package static func document(at path: String) throws -> PolicyNode {
        let documents = try documents(in: PolicyText(file: path).text, file: path)
        guard let first = documents.first else { throw PolicyError("the file is empty", file: path) }
        guard documents.count == 1 else { throw documents[1].error("expected one document, found a second") }
        return first
    }
}
