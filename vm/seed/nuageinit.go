package seed

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"

	"go.yaml.in/yaml/v3"
)

// FreeBSD's nuageinit creates its default user with the password "freebsd", and other users with an empty one. So the
// seed always has a cloud-config that defines the users itself. It is edited as a syntax tree, because nuageinit reads
// YAML 1.1, and would misread values such as "no" after a round trip through Go's types.

const (
	header      = "#cloud-config"
	defaultUser = "freebsd"
	keysField   = "ssh_authorized_keys"

	scriptConfig = `
write_files:
  - {path: /root/user-data, permissions: "0700", encoding: b64, content: "%s"}
runcmd: [/root/user-data]`

	// Limits of a cloud-config after its aliases are expanded.
	maxDepth = 16
	maxSize  = 64 << 10 // bytes
)

var errUserData = errors.New("unsupported user data")

// forNuageinit returns a cloud-config with the effect of the user data, in which the default user has the key and no
// user has a password that the user data does not set.
func forNuageinit(userData []byte, key string) ([]byte, error) {
	config, err := parseUserData(userData)
	if err != nil {
		return nil, err
	}
	login := mapping("name", defaultUser, "groups", "wheel")
	var others []*yaml.Node
	for _, user := range items(take(config, "users")) {
		switch {
		case user.Value == "default" || user.Value == defaultUser:
		case user.Kind != yaml.MappingNode:
			others = append(others, mapping("name", user.Value))
		case get(user, "name").Value == defaultUser:
			login = user
		default:
			others = append(others, user)
		}
	}
	// Keys at the top level would make nuageinit create its own default user.
	keys := slices.Concat(items(take(login, keysField)), items(take(config, keysField)))
	if key != "" {
		keys = append(keys, scalar(key))
	}
	set(login, keysField, sequence(keys))
	users := append([]*yaml.Node{login}, others...)
	for _, user := range users {
		if get(user, "passwd").Value == "" && get(user, "plain_text_passwd").Value == "" {
			set(user, "passwd", scalar("*"))
		}
	}
	set(config, "users", sequence(users))
	text, err := yaml.Marshal(config)
	return append([]byte(header+"\n"), text...), err
}

// parseUserData returns the top-level mapping of the equivalent cloud-config.
func parseUserData(userData []byte) (*yaml.Node, error) {
	userData = bytes.TrimLeft(userData, "\ufeff \t\r\n")
	if bytes.HasPrefix(userData, []byte("#!")) {
		userData = fmt.Appendf(nil, scriptConfig, base64.StdEncoding.EncodeToString(userData))
	} else if len(userData) > 0 && !bytes.HasPrefix(userData, []byte(header)) {
		return nil, errUserData
	}
	var document yaml.Node
	if err := yaml.Unmarshal(userData, &document); err != nil || len(document.Content) == 0 {
		return mapping(), err
	}
	budget := maxSize
	config, err := expand(document.Content[0], maxDepth, &budget)
	if err != nil || config.Kind != yaml.MappingNode || !get(config, "<<").IsZero() { // a merge could hide users
		return nil, errUserData
	}
	return config, nil
}

// expand copies a tree without aliases and comments, so that its nodes can be moved.
func expand(n *yaml.Node, depth int, budget *int) (*yaml.Node, error) {
	if n.Kind == yaml.AliasNode {
		n = n.Alias
	}
	if *budget -= 1 + len(n.Tag) + len(n.Value); *budget < 0 || depth == 0 {
		return nil, errUserData
	}
	out := &yaml.Node{Kind: n.Kind, Style: n.Style, Tag: n.Tag, Value: n.Value}
	for _, child := range n.Content {
		copied, err := expand(child, depth-1, budget)
		if err != nil {
			return nil, err
		}
		out.Content = append(out.Content, copied)
	}
	return out, nil
}

func scalar(value string) *yaml.Node {
	return &yaml.Node{Kind: yaml.ScalarNode, Style: yaml.DoubleQuotedStyle, Value: value}
}

func sequence(items []*yaml.Node) *yaml.Node {
	return &yaml.Node{Kind: yaml.SequenceNode, Content: items}
}

func mapping(keysAndValues ...string) *yaml.Node {
	m := &yaml.Node{Kind: yaml.MappingNode}
	for _, s := range keysAndValues {
		m.Content = append(m.Content, scalar(s))
	}
	return m
}

// items returns the elements of a sequence. A string counts as a sequence of one.
func items(n *yaml.Node) []*yaml.Node {
	switch {
	case n.Kind == yaml.SequenceNode:
		return n.Content
	case n.Tag == "!!str":
		return []*yaml.Node{n}
	}
	return nil
}

// get returns the last value of a key in a mapping, or a zero node.
func get(m *yaml.Node, key string) *yaml.Node {
	value := &yaml.Node{}
	for pair := range slices.Chunk(m.Content, 2) {
		if pair[0].Value == key {
			value = pair[1]
		}
	}
	return value
}

// take is get, and removes the key.
func take(m *yaml.Node, key string) *yaml.Node {
	value := get(m, key)
	var rest []*yaml.Node
	for pair := range slices.Chunk(m.Content, 2) {
		if pair[0].Value != key {
			rest = append(rest, pair...)
		}
	}
	m.Content = rest
	return value
}

func set(m *yaml.Node, key string, value *yaml.Node) {
	take(m, key)
	m.Content = append(m.Content, scalar(key), value)
}
