// Methods throw `Problem` and may take a `JSONValue`, so a service needs no other import.
@_exported public import ApusJSON
