extension CatalogTable {
    /// Returns the keys of an ID in both stored spellings. Earlier releases stored an ID like `a%20b` as it is.
    func keys(ofConsulID id: String) -> Set<InstanceKey> {
        keysByID[ConsulName.stored(id), default: []].union(keysByID[id] ?? [])
    }
}
