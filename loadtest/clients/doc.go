// Package clients runs stock client libraries through a node and compares what they get with
// direct calls. It is a module of its own, so that nothing else depends on those libraries.
//
// openai-go is held at an early v3: the newest takes several times as long to compile.
package clients
