// Models, readings and errors: whoever imports the device library needs them.
@_exported public import ApusFleet
