// JSON and `Problem` are part of this module's API too. The export makes the members of these types visible.
@_exported public import ApusJSON

public typealias JSONCoding = ApusJSON.JSONCoding
public typealias JSONScanner = ApusJSON.JSONScanner
public typealias JSONValue = ApusJSON.JSONValue
public typealias Problem = ApusJSON.Problem
