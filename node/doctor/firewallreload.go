package doctor

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

var (
	nftFlush   = regexp.MustCompile(`(?m)^[ \t]*flush ruleset[ \t]*(;|#|$)`)
	nftTable   = regexp.MustCompile(`(?m)^[ \t]*(?:add )?table[ \t]+((?:(?:ip6?|inet|arp|bridge|netdev)[ \t]+)?[\w.-]+)`)
	nftInclude = regexp.MustCompile(`(?m)^[ \t]*include[ \t]+"([^"]+)"`)
)

// flushingReload finds a configuration of an enabled nftables.service that deletes the tables of all programs.
func flushingReload(root string) (out []Finding) {
	enabled, err := filepath.Glob(filepath.Join(root, "etc/systemd/system/*.wants/nftables.service"))
	if err == nil && len(enabled) == 0 {
		return nil
	}
	c := nftConfig{root: root}
	if err := errors.Join(err, c.read("/etc/nftables.conf"), c.read("/etc/sysconfig/nftables.conf")); err != nil {
		return []Finding{unknown(firewallCheck, err)}
	}
	var own []string
	for _, table := range c.tables { // only an existing table can be deleted
		own = append(own, fmt.Sprintf("add table %s; delete table %[1]s", table))
	}
	for _, file := range c.flushing {
		out = append(out, Finding{
			Check: firewallCheck, Grade: Warning, What: file + " flushes the whole rule set, including Hive's tables",
			Costs: "Each reload interrupts the traffic of instances until the daemon restores the tables.",
			Do:    "Make the file delete only its own tables:",
			Commands: []string{fmt.Sprintf(`sed -i --follow-symlinks 's/^\s*flush ruleset/%s/' %s`,
				cmp.Or(strings.Join(own, "; "), "# &"), file)},
		})
	}
	return out
}

// nftConfig is what files for `nft -f` contain.
type nftConfig struct {
	root                    string
	files, flushing, tables []string
}

// read adds the files that match a pattern, and those that they include.
func (c *nftConfig) read(pattern string) error {
	if !filepath.IsAbs(pattern) {
		pattern = filepath.Join("/etc", pattern) // nft's default include path
	}
	files, err := filepath.Glob(filepath.Join(c.root, pattern))
	if err != nil {
		return err
	}
	for _, file := range files {
		if slices.Contains(c.files, file) {
			continue
		}
		raw, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		if c.files = append(c.files, file); nftFlush.Match(raw) {
			c.flushing = append(c.flushing, file)
		}
		for _, m := range nftTable.FindAllStringSubmatch(string(raw), -1) {
			if !slices.Contains(c.tables, m[1]) {
				c.tables = append(c.tables, m[1])
			}
		}
		for _, m := range nftInclude.FindAllStringSubmatch(string(raw), -1) {
			if err := c.read(m[1]); err != nil {
				return err
			}
		}
	}
	return nil
}
