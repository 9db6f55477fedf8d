// A stock is declared in a component, and its API consists of the component's types.
@_exported public import ApusApp
