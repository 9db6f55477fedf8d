// The importer turns a file into these values.
@_exported public import ApusShopValues
