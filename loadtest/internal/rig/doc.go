// Package rig is the equipment of all tests and measurements that use real processes. [Cluster]
// starts controllers and nodes of any build, [Load] sends them requests, and [Poll] waits for
// what has to happen. It links neither a node nor a controller.
package rig
