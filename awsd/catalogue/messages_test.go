package catalogue_test

import (
	"fmt"
	"go/ast"
	"go/token"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"testing"

	"hive/awsd/catalogue"
)

// said is a message that stands in the source beside its code, its verbs and what is computed replaced by a letter.
type said struct {
	code, message string
	at            token.Position
}

func TestEveryMessageThatStandsBesideItsCodeIsOfAForm(t *testing.T) {
	c, err := catalogue.New()
	if err != nil {
		t.Fatal(err)
	}
	root := filepath.Join("..", "..")
	total := 0
	for _, top := range sourceRoots {
		for _, dir := range packagesBelow(t, filepath.Join(root, top)) {
			s := read(t, dir)
			for _, m := range s.messages() {
				total++
				if of := services(c, root, m.at.Filename); !says(c, of, m) {
					t.Errorf("%s: %s says %q, which is none of its forms for any of %v", m.at, m.code, m.message, of)
				}
			}
		}
	}
	if total < 400 {
		t.Errorf("only %d messages were found: the test looks past them", total)
	}
}

func says(c catalogue.Catalogue, services []string, m said) bool {
	return slices.ContainsFunc(services, func(service string) bool {
		e, ok := c.Lookup(service, m.code)
		return ok && slices.ContainsFunc(e.Forms, func(f catalogue.Form) bool { return f.Is(m.message) })
	})
}

// worded is the code that a function or a variable gives to the messages that it is handed.
type worded struct {
	code string
	at   int // the argument that is the message
}

// messages finds the messages of a package.
func (s *source) messages() (all []said) {
	words := s.wordings()
	for _, f := range s.files {
		ast.Inspect(f, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.CallExpr:
				code, at := "", -1
				if w, ok := words[spoken(n.Fun)]; ok {
					code, at = w.code, w.at
				} else {
					code, at = s.codeAndMessage(n)
				}
				if code != "" && at >= 0 && at < len(n.Args) {
					all = s.add(all, code, n.Args[at])
				}
			case *ast.CompositeLit:
				all = s.row(all, n)
			}
			return true
		})
	}
	return all
}

func (s *source) add(all []said, code string, message ast.Expr) []said {
	if text, ok := s.text(message); ok && !filled.MatchString(text) {
		all = append(all, said{code, text, s.fset.Position(message.Pos())})
	}
	return all
}

// spoken is how a call names what it calls: f, or v.says.
func spoken(fun ast.Expr) string {
	switch f := fun.(type) {
	case *ast.Ident:
		return f.Name
	case *ast.SelectorExpr:
		if x, ok := f.X.(*ast.Ident); ok && f.Sel.Name == "says" {
			return x.Name + ".says"
		}
	}
	return ""
}

// isMessage tells whether a parameter or field holds a message, or its format.
func isMessage(name string) bool {
	return slices.Contains([]string{"format", "message", "Message"}, name)
}

// codeAndMessage finds a constant code among the arguments of a call, and which of them is the message.
func (s *source) codeAndMessage(call *ast.CallExpr) (string, int) {
	name := nameOf(call.Fun)
	if sel, ok := call.Fun.(*ast.SelectorExpr); ok && isIdentNamed(sel.X, "protocol") && name == "Errorf" && len(call.Args) > 2 {
		return s.constant(call.Args[1]), 2
	}
	ft := s.funcs[name]
	if ft == nil {
		return "", -1
	}
	code, at, i := "", -1, 0
	for _, p := range ft.Params.List {
		for _, n := range p.Names {
			if i < len(call.Args) && isIdentNamed(p.Type, "string") {
				if isSlot(n.Name) {
					code = s.constant(call.Args[i])
				}
				if isMessage(n.Name) {
					at = i
				}
			}
			i++
		}
	}
	return code, at
}

// wordings are the functions that are handed a message and give it their code, and the faults of package s3.
func (s *source) wordings() map[string]worded {
	words := map[string]worded{}
	for _, f := range s.files {
		for _, d := range f.Decls {
			switch d := d.(type) {
			case *ast.FuncDecl:
				if w, ok := s.wording(d); ok {
					words[d.Name.Name] = w
				}
			case *ast.GenDecl:
				for _, spec := range d.Specs {
					v, ok := spec.(*ast.ValueSpec)
					if !ok || len(v.Values) != 1 {
						continue
					}
					if lit, ok := v.Values[0].(*ast.CompositeLit); ok && isIdentNamed(lit.Type, "fault") && len(lit.Elts) == 3 {
						words[v.Names[0].Name+".says"] = worded{s.constant(lit.Elts[1]), 0}
					}
				}
			}
		}
	}
	return words
}

// wording looks whether a function passes a parameter of its own on as the message of one code.
func (s *source) wording(d *ast.FuncDecl) (w worded, ok bool) {
	i, at := 0, -1
	for _, p := range d.Type.Params.List {
		for _, n := range p.Names {
			if isMessage(n.Name) && isIdentNamed(p.Type, "string") {
				at = i
			}
			i++
		}
	}
	if at < 0 || d.Body == nil {
		return w, false
	}
	ast.Inspect(d.Body, func(n ast.Node) bool {
		if call, is := n.(*ast.CallExpr); is && w.code == "" {
			if code, _ := s.codeAndMessage(call); code != "" {
				w, ok = worded{code, at}, true
			}
		}
		return true
	})
	return w, ok
}

// row looks at a struct that has a code and a message.
func (s *source) row(all []said, lit *ast.CompositeLit) []said {
	switch t := lit.Type.(type) {
	case *ast.Ident:
		return s.fields(all, lit, s.structs[t.Name])
	case *ast.SelectorExpr:
		if isIdentNamed(t.X, "protocol") && t.Sel.Name == "Error" {
			return s.fields(all, lit, nil)
		}
	case *ast.ArrayType:
		return s.rows(all, lit, t.Elt)
	case *ast.MapType:
		return s.rows(all, lit, t.Value)
	}
	return all
}

func (s *source) rows(all []said, lit *ast.CompositeLit, elem ast.Expr) []said {
	st, ok := elem.(*ast.StructType)
	if id, named := elem.(*ast.Ident); named {
		st, ok = s.structs[id.Name]
	}
	if !ok {
		return all
	}
	for _, e := range lit.Elts {
		if kv, is := e.(*ast.KeyValueExpr); is {
			e = kv.Value
		}
		if inner, is := e.(*ast.CompositeLit); is && inner.Type == nil {
			all = s.fields(all, inner, st)
		}
	}
	return all
}

func (s *source) fields(all []said, lit *ast.CompositeLit, st *ast.StructType) []said {
	code := ""
	var message ast.Expr
	for i, e := range lit.Elts {
		name, value := fieldAt(st, i), e
		if kv, ok := e.(*ast.KeyValueExpr); ok {
			name, value = nameOf(kv.Key), kv.Value
		}
		switch {
		case isMessage(name):
			message = value
		case isSlot(name) && code == "":
			code = s.constant(value)
		}
	}
	if code == "" || message == nil {
		return all
	}
	return s.add(all, code, message)
}

// constant is the text of an expression that is one, else "".
func (s *source) constant(e ast.Expr) string {
	if id, ok := e.(*ast.Ident); ok && s.consts[id.Name] != nil {
		e = s.consts[id.Name]
	}
	if lit, ok := e.(*ast.BasicLit); ok && lit.Kind == token.STRING {
		if text, err := strconv.Unquote(lit.Value); err == nil {
			return text
		}
	}
	return ""
}

var (
	quoted = regexp.MustCompile(`%q`)
	verb   = regexp.MustCompile(`%[-+# 0]*[0-9.]*[a-zA-Z]`)
	// filled are words of a table's message that are replaced before it is said.
	filled = regexp.MustCompile(`\bNAME\b`)
)

// text is what an expression says: its verbs, and what is not constant of it, are x. An expression that is not even partly
// constant is not told.
func (s *source) text(e ast.Expr) (string, bool) {
	if sum, ok := e.(*ast.BinaryExpr); ok && sum.Op == token.ADD {
		left, known := s.text(sum.X)
		right, also := s.text(sum.Y)
		return fmt.Sprint(left, right), known || also
	}
	if id, ok := e.(*ast.Ident); ok && isMessage(id.Name) {
		return "x", false // a parameter, whatever constant has that name elsewhere
	}
	if text := s.constant(e); text != "" {
		text = verb.ReplaceAllString(quoted.ReplaceAllString(text, `"x"`), "x")
		return text, text != "x"
	}
	return "x", false
}
