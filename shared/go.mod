module apiproxy.internal/shared

go 1.27.0

require (
	github.com/fxamacker/cbor/v2 v2.10.0
	go.yaml.in/yaml/v4 v4.0.0
	golang.org/x/sys v0.51.0
	golang.org/x/text v0.45.0
	pgregory.net/rapid v1.3.0
)

require github.com/x448/float16 v0.8.4 // indirect
