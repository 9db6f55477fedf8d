// Re-export ApusJSON, so that code that imports only this module can use the members of the types aliased below.
@_exported public import ApusJSON

public typealias JSONCoding = ApusJSON.JSONCoding
public typealias JSONScanner = ApusJSON.JSONScanner
public typealias JSONValue = ApusJSON.JSONValue
public typealias Problem = ApusJSON.Problem
