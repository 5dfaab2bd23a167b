package hive_test

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	codeBlock   = regexp.MustCompile("(?ms)^ *```.*?^ *```")
	heading     = regexp.MustCompile(`(?m)^#+ (.*)$`)
	notInAnchor = regexp.MustCompile(`[^\pL\pN _-]`)
	localLink   = regexp.MustCompile(`\]\(([^):#]*)(?:#([^)]*))?\)`)
	quotedPath  = regexp.MustCompile("`([a-z][a-z0-9_./-]*|(?:[a-z0-9/]+/)?[A-Z]+\\.md)`")
)

// notSources look like source paths, but are placeholders or belong to a data directory or another project.
var notSources = []string{
	"service/type", "shard/disk.json", "shard/obj.0000001.bin", "vm/kvm",
	"internal/acctest", "internal/acctest/acctest.go", "internal/conns/config.go",
	"internal/provider/service_packages_gen.go",
}

// readTree returns all paths of the source tree, and the text of its Markdown pages without their code blocks.
func readTree(t *testing.T) (paths []string, pages map[string]string) {
	t.Helper()
	pages = map[string]string{}
	err := fs.WalkDir(os.DirFS("."), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() && slices.Contains([]string{".git", ".tools", "bin", "node_modules"}, entry.Name()) {
			return fs.SkipDir
		}
		paths = append(paths, name)
		if path.Ext(name) != ".md" {
			return nil
		}
		text, err := os.ReadFile(name)
		pages[name] = codeBlock.ReplaceAllString(string(text), "")
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return paths, pages
}

// hasAnchor derives anchors from headings as GitHub does.
func hasAnchor(text, anchor string) bool {
	return slices.ContainsFunc(heading.FindAllStringSubmatch(text, -1), func(m []string) bool {
		return strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-") == anchor
	})
}

func TestLinksInPagesResolve(t *testing.T) {
	paths, pages := readTree(t)
	for page, text := range pages {
		for _, m := range localLink.FindAllStringSubmatch(text, -1) {
			target, anchor := page, m[2]
			if m[1] != "" {
				target = path.Join(path.Dir(page), m[1])
			}
			if !slices.Contains(paths, target) {
				t.Errorf("%s links to %s, which does not exist", page, target)
			} else if anchor != "" && !hasAnchor(pages[target], anchor) {
				t.Errorf("%s links to #%s, which is not a heading of %s", page, anchor, target)
			}
		}
	}
}

// A path is relative to the root, or is the end of a path below the page's own directory.
func TestTheDesignListsEveryPackage(t *testing.T) {
	design, err := os.ReadFile("DESIGN.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range packages(t) {
		folder, name := element(p.ImportPath, 1), element(p.ImportPath, 2)
		if name == "" || name == "gen" || name == "internal" || folder == "cmd" || folder == "docs" || forTests(p.ImportPath) {
			continue
		}
		if !regexp.MustCompile(`(?m)^` + folder + `/ (.|\n )*\b` + name + `\b`).Match(design) {
			t.Errorf("the map in DESIGN.md lacks %s/%s", folder, name)
		}
	}
}

func TestSourcePathsInPagesExist(t *testing.T) {
	paths, pages := readTree(t)
	for page, text := range pages {
		for _, m := range quotedPath.FindAllStringSubmatch(text, -1) {
			name := path.Clean(strings.TrimSuffix(m[1], "..."))
			top, _, _ := strings.Cut(name, "/")
			isSource := slices.Contains(paths, top) || slices.Contains([]string{".go", ".md", ".sh", ".ts"}, path.Ext(name))
			found := slices.ContainsFunc(paths, func(p string) bool {
				dir, _ := path.Split(page)
				return p == name || strings.HasPrefix(p, dir) && strings.HasSuffix(p, "/"+name)
			})
			if isSource && !found && !slices.Contains(notSources, name) {
				t.Errorf("%s mentions %s, which does not exist", page, name)
			}
		}
	}
}
