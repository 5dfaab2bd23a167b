// Package awsprofile reads and edits a profile in the shared config and credentials files of AWS's tools. An edit keeps
// comments, order, line ends and all other settings, which INI libraries rewrite.
package awsprofile

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"strings"

	"hive/internal/textfile"
)

// Settings are those of a profile. In an edit, an empty value removes the setting.
type Settings map[string]string

// Profile locates a profile.
type Profile struct {
	Name, ConfigFile, CredentialsFile string
}

// Locate finds the shared files as AWS's tools do.
func Locate(name string, getenv func(string) string, home string) Profile {
	file := func(variable, otherwise string) string {
		path := cmp.Or(getenv(variable), otherwise)
		if rest, ok := strings.CutPrefix(path, "~/"); ok {
			return filepath.Join(home, rest)
		}
		return path
	}
	return Profile{
		Name: name, ConfigFile: file("AWS_CONFIG_FILE", "~/.aws/config"),
		CredentialsFile: file("AWS_SHARED_CREDENTIALS_FILE", "~/.aws/credentials"),
	}
}

// Read returns the profile's settings. The credentials file takes precedence.
func (p Profile) Read() (Settings, error) {
	config, credentials, err := p.contents()
	if err != nil {
		return nil, err
	}
	settings := Settings{}
	if settingsOf(config, "profile "+p.Name) == nil {
		maps.Copy(settings, settingsOf(config, p.Name))
	}
	maps.Copy(settings, settingsOf(config, "profile "+p.Name))
	maps.Copy(settings, settingsOf(credentials, p.Name))
	return settings, nil
}

// Edit returns the shared files with changes applied, for Write. Keys go into the credentials file and the other
// settings into the config file. Each is removed from the other file, where it could take precedence.
func (p Profile) Edit(changes Settings) ([]File, error) {
	config, credentials, err := p.contents()
	if err != nil {
		return nil, err
	}
	public, secret := maps.Clone(changes), maps.Clone(changes)
	for key, value := range changes {
		switch {
		case strings.ContainsAny(value, "\r\n"):
			return nil, fmt.Errorf("the value of %s contains a line break", key)
		case strings.HasPrefix(key, "aws_"):
			public[key] = ""
		default:
			secret[key] = ""
		}
	}
	section := "profile " + p.Name
	if p.Name == "default" && settingsOf(config, section) == nil {
		section = p.Name
	}
	if resolve(p.ConfigFile) == resolve(p.CredentialsFile) {
		if section == p.Name {
			secret = changes
		}
		both := edit(edit(config, section, public), p.Name, secret)
		return []File{{Path: p.ConfigFile, Content: []byte(both), Secret: true}}, nil
	}
	return []File{
		{Path: p.ConfigFile, Content: []byte(edit(config, section, public))},
		{Path: p.CredentialsFile, Content: []byte(edit(credentials, p.Name, secret)), Secret: true},
	}, nil
}

func (p Profile) contents() (config, credentials string, err error) {
	if config, err = read(p.ConfigFile); err != nil {
		return "", "", err
	}
	credentials, err = read(p.CredentialsFile)
	return config, credentials, err
}

// read treats a missing file as empty.
func read(path string) (string, error) {
	raw, err := textfile.Read(path)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	content := string(raw)
	if !strings.Contains(content, "\n") {
		content = strings.ReplaceAll(content, "\r", "\n") // Python also accepts a bare CR as a line end
	}
	return content, err
}
