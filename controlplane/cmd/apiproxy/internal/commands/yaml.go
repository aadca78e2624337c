package commands

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"

	"go.yaml.in/yaml/v4"
)

// rowsAtOnce bounds what one encoder gets of a long list. An encoder keeps all that it has written, which
// is hundreds of megabytes for 400 days of usage.
const rowsAtOnce = 20

// toYAML writes JSON as YAML, with its order.
func toYAML(text []byte) ([]byte, error) {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	if !bytes.HasPrefix(text, []byte(`{"`)) {
		root, err := readNode(decoder)
		if err != nil {
			return nil, err
		}
		return encodeYAML(root)
	}
	var out []byte
	_, err := decoder.Token()
	for err == nil && decoder.More() {
		out, err = appendField(out, decoder, text)
	}
	return out, err
}

// appendField converts the next field of an object in text. It converts a list in parts.
func appendField(out []byte, decoder *json.Decoder, text []byte) ([]byte, error) {
	name, err := readNode(decoder)
	if err != nil {
		return nil, err
	}
	encodeField := func(value *yaml.Node) ([]byte, error) {
		return encodeYAML(&yaml.Node{Kind: yaml.MappingNode, Content: []*yaml.Node{name, value}})
	}
	if !bytes.HasPrefix(text[decoder.InputOffset():], []byte(":[{")) {
		value, err := readNode(decoder)
		if err != nil {
			return nil, err
		}
		field, err := encodeField(value)
		return append(out, field...), err
	}
	_, _ = decoder.Token() // It is the bracket.
	for isFirst := true; decoder.More(); isFirst = false {
		rows := &yaml.Node{Kind: yaml.SequenceNode}
		if err := readContent(decoder, rows, rowsAtOnce); err != nil {
			return nil, err
		}
		part, err := encodeField(rows)
		if err != nil {
			return nil, err
		}
		if !isFirst {
			_, part, _ = bytes.Cut(part, []byte("\n")) // The list's name is written once.
		}
		out = append(out, part...)
	}
	_, err = decoder.Token()
	return out, err
}

// readNode reads the next JSON value. The YAML parser could, but takes several times as long.
func readNode(decoder *json.Decoder) (*yaml.Node, error) {
	token, err := decoder.Token()
	if err != nil {
		return nil, err
	}
	switch value := token.(type) {
	case nil:
		return &yaml.Node{Kind: yaml.ScalarNode, Value: "null"}, nil
	case string:
		return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: value}, nil
	case bool, json.Number:
		return &yaml.Node{Kind: yaml.ScalarNode, Value: fmt.Sprint(value)}, nil
	}
	n := &yaml.Node{Kind: yaml.MappingNode}
	if token == json.Delim('[') {
		n.Kind = yaml.SequenceNode
	}
	if err := readContent(decoder, n, math.MaxInt); err != nil {
		return nil, err
	}
	_, err = decoder.Token()
	return n, err
}

// readContent reads at most so many of the values in a list or an object.
func readContent(decoder *json.Decoder, n *yaml.Node, most int) error {
	for len(n.Content) < most && decoder.More() {
		inner, err := readNode(decoder)
		if err != nil {
			return err
		}
		n.Content = append(n.Content, inner)
	}
	return nil
}

func encodeYAML(n *yaml.Node) ([]byte, error) {
	var out bytes.Buffer
	encoder := yaml.NewEncoder(&out)
	encoder.SetIndent(2)
	if err := encoder.Encode(n); err != nil {
		return nil, err
	}
	return out.Bytes(), encoder.Close()
}
