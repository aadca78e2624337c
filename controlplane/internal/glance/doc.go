// Package glance chooses the parts of a status document that the page and apiproxy status show first.
//
// The document lists every symptom and every limit, because programs and notifications need them all.
// An operator needs to know whether callers suffer, why, and what to do. If Zerion's plan refuses a
// quarter of the requests, that limit matters, and our own limit of 300 a second does not.
//
// The package is pure, and never changes the document.
package glance
