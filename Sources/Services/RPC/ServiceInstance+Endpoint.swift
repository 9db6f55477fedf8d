public import ApusCoordination
public import ApusPlacement

extension EndpointTable.Endpoint {
    /// What a table of endpoints needs to know of an instance. One that moved to another address is another endpoint.
    public init(_ instance: ServiceInstance) {
        self.init(
            id: instance.id, address: ServiceClient.authority(instance.host, instance.port), weight: instance.weight,
            zone: instance.zone)
    }
}
