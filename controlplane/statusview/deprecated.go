package statusview

// EventsPath is the route of the event stream.
//
// Deprecated: read events with package client.
const EventsPath = "/api/v1/events"
