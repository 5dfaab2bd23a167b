package dbagent

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// inEffect returns the values for a server that was started with others.
func inEffect(started, now Parameters) map[string]string {
	if now.Group != started.Group {
		return started.Values
	}
	out := map[string]string{}
	maps.Copy(out, now.Values)
	for _, name := range now.Deferred {
		if value, ok := started.Values[name]; ok {
			out[name] = value
		} else {
			delete(out, name)
		}
	}
	return out
}

// settings returns the configuration of PostgreSQL: the tenant's values, overridden by those that the agent relies on.
func (h host) settings(spec *Spec, values map[string]string) map[string]string {
	out := map[string]string{"lc_messages": "C", "log_timezone": "UTC"}
	maps.Copy(out, values)
	maps.DeleteFunc(out, func(name, _ string) bool { return strings.HasPrefix(name, "rds.") })
	maps.Copy(out, map[string]string{
		"hba_file": filepath.Join(h.etc, "pg_hba.conf"), "ident_file": filepath.Join(h.etc, "pg_ident.conf"),
		"listen_addresses": "*", "port": strconv.Itoa(spec.Port), "unix_socket_directories": h.run,
		"ssl": "on", "ssl_key_file": h.keyFile(), "ssl_cert_file": h.certificateFile(),
		"logging_collector": "on", "log_directory": h.logDir(), "log_line_prefix": "%t:%r:%u@%d:[%p]:",
		"log_filename": "postgresql.log.%Y-%m-%d-%H%M", "log_rotation_age": "60", "log_rotation_size": "100MB",
		// The mode needs a restart, so it stays on while backups are off.
		"archive_mode": "on", "archive_command": "/bin/true",
	})
	if spec.Backups != nil {
		out["archive_command"] = "pgbackrest " + strings.Join(h.repositoryFlags(ownRepository), " ") + " archive-push %p"
	}
	if values["rds.logical_replication"] == "1" {
		out["wal_level"] = "logical"
	}
	return out
}

func formatSettings(settings map[string]string) string {
	var out strings.Builder
	escape := strings.NewReplacer(`\`, `\\`, "\n", `\n`)
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		fmt.Fprintf(&out, "%s = %s\n", name, literal(escape.Replace(settings[name])))
	}
	return out.String()
}

// accessRules returns pg_hba.conf. The method md5 uses SCRAM for every password that is stored for it.
func accessRules(values map[string]string) string {
	tcp := "hostssl"
	if values["rds.force_ssl"] == "0" {
		tcp = "host"
	}
	return fmt.Sprintf("local all %[1]s peer map=agent\nhost all %[1]s all reject\nhost %[1]s all all reject\n"+
		"%[2]s all all all md5\n", Superuser, tcp)
}

func (h host) configFile() string { return filepath.Join(h.etc, "postgresql.conf") }

// configure writes the configuration files, and reports whether one has changed.
func (h host) configure(spec *Spec, values map[string]string) (changed bool, err error) {
	certificate, err := os.ReadFile(h.certificateFile())
	if err != nil {
		return false, err
	}
	settings := h.settings(spec, values)
	for name, content := range map[string]string{
		// The comment makes a new certificate a change.
		h.configFile():         fmt.Sprintf("# certificate %x\n%s", sha256.Sum256(certificate), formatSettings(settings)),
		settings["hba_file"]:   accessRules(values),
		settings["ident_file"]: "agent postgres " + Superuser + "\n",
	} {
		written, err := h.write(name, []byte(content))
		if err != nil {
			return false, err
		}
		changed = changed || written
	}
	return changed, nil
}
