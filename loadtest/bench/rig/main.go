//go:build alone && linux

// Command rig is part of realpath.py. It plays both the providers and the callers, so that it
// knows what each response must be. It reads jobs from standard input and writes their results,
// one line of JSON each. The build tag keeps it out of make build.
package main

import (
	"encoding/json"
	"flag"
	"log"
	"os"
)

// A job has one of its fields.
type job struct {
	Burst *burst
	Gaps  *gaps
}

type result struct {
	Value any
	Wrong string // why the value does not count
}

func main() {
	certFile := flag.String("cert", "cert.pem", "where to write the providers' certificate")
	flag.Parse()
	cert, err := newCertificate(*certFile)
	if err != nil {
		log.Fatal(err)
	}
	var providers []*provider
	for _, addr := range flag.Args() {
		p, err := newProvider(addr, cert)
		if err != nil {
			log.Fatal(err)
		}
		providers = append(providers, p)
	}
	in, out := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for r := (result{Value: "ready"}); out.Encode(r) == nil; {
		var j job
		if in.Decode(&j) != nil {
			return
		}
		r = result{}
		if j.Burst != nil {
			r.Value, err = j.Burst.run(providers[0])
		} else {
			r.Value, err = j.Gaps.run(providers)
		}
		if err != nil {
			r.Wrong = err.Error()
		}
	}
}
