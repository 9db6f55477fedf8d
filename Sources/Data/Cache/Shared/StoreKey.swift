/// `<kind>:<name>:<key>`. A colon in the name is escaped, so that no two names share a key.
func storeKey(_ kind: String, _ name: String, _ key: String) -> String {
    let escaped = name.unicodeScalars.map { $0 == ":" || $0 == "\\" ? "\\\($0)" : String($0) }
    return "\(kind):\(escaped.joined()):\(key)"
}
