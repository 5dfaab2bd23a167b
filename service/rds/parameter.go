package rds

import (
	_ "embed"
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"hive/service/rds/dbagent"
	"hive/service/rds/rdsfsm"
)

// parameter is a parameter that tenants may change. Those that could run programs or break backups are not listed.
type parameter struct{ name, dataType, applyType, initial, allowed string }

const static = "static"

//go:embed parameters.txt
var parameterRows string

// parameters are sorted by name.
var parameters = sync.OnceValue(func() (all []parameter) {
	for line := range strings.Lines(parameterRows) {
		if f := strings.Fields(line); f[0] != "#" {
			all = append(all, parameter{f[0], f[1], f[2], strings.TrimSuffix(f[3], "-"), strings.TrimSuffix(strings.Join(f[4:], " "), "-")})
		}
	}
	return all
})

func parameterNamed(name string) (parameter, error) {
	all := parameters()
	i, ok := slices.BinarySearchFunc(all, strings.ToLower(name), func(p parameter, name string) int { return strings.Compare(p.name, name) })
	if !ok {
		return parameter{}, invalid("Could not find parameter with name: %.64s. See describe-db-parameters for those that can be modified.", name)
	}
	return all[i], nil
}

// machine has the variables of formulas.
type machine struct{ memory, vCPUs, storage int64 } // bytes, except vCPUs

// sampleMachine checks formulas before their DB instance is known.
var sampleMachine = machine{4 << 30, 2, 100 << 30}

const maxValue = 256

var (
	booleans  = map[string]string{"0": "0", "off": "0", "false": "0", "1": "1", "on": "1", "true": "1"}
	plainText = regexp.MustCompile(`^[\w $",./:+-]*$`)
)

// evaluate returns a value as PostgreSQL gets it, and reports whether it is valid.
func (p parameter) evaluate(value string, m machine) (string, bool) {
	lower, choices := strings.ToLower(value), strings.Split(strings.ToLower(p.allowed), ",")
	least, most := p.limits()
	switch {
	case len(value) > maxValue:
		return "", false
	case p.dataType == "boolean":
		return booleans[lower], booleans[lower] != ""
	case p.dataType == "enum":
		return value, slices.Contains(choices, lower) || booleans[lower] != "" && slices.Contains(choices, "off")
	case p.dataType == "list":
		return lower, !slices.ContainsFunc(strings.Split(lower, ","), func(item string) bool {
			return lower != "" && !slices.Contains(choices, strings.TrimSpace(item))
		})
	case p.dataType == "string":
		return value, plainText.MatchString(value)
	case strings.ContainsAny(value, "{("):
		n, err := formula(value, m)
		return strconv.FormatInt(int64(min(max(n, least), most)), 10), err == nil
	}
	n, err := strconv.ParseFloat(value, 64)
	return strconv.FormatFloat(n, 'f', -1, 64), err == nil && n >= least && n <= most && (p.dataType == "float" || n == math.Trunc(n))
}

// limits returns the range of a number, and zeros for other types.
func (p parameter) limits() (least, most float64) {
	low, high, _ := strings.Cut(p.allowed, "..")
	least, _ = strconv.ParseFloat(low, 64)
	most, _ = strconv.ParseFloat(high, 64)
	return least, most
}

var errFormula = errors.New("invalid formula")

// formula evaluates an expression such as LEAST({DBInstanceClassMemory/9531392},5000).
func formula(text string, m machine) (float64, error) {
	e, err := parser.ParseExpr(strings.NewReplacer("{", "(", "}", ")").Replace(text))
	if err != nil {
		return 0, err
	}
	if n := m.value(e); !math.IsNaN(n) && !math.IsInf(n, 0) {
		return n, nil
	}
	return 0, errFormula
}

// value returns NaN for what formulas do not have.
func (m machine) value(e ast.Expr) float64 {
	switch e := e.(type) {
	case *ast.ParenExpr:
		return m.value(e.X)
	case *ast.BasicLit:
		if n, err := strconv.ParseFloat(e.Value, 64); err == nil {
			return n
		}
	case *ast.Ident:
		variables := map[string]int64{"DBInstanceClassMemory": m.memory, "DBInstanceVCPU": m.vCPUs, "AllocatedStorage": m.storage}
		if n, ok := variables[e.Name]; ok {
			return float64(n)
		}
	case *ast.BinaryExpr:
		if x, y := m.value(e.X), m.value(e.Y); e.Op == token.MUL {
			return x * y
		} else if e.Op == token.QUO {
			return math.Trunc(x / y)
		}
	case *ast.CallExpr:
		if name, ok := e.Fun.(*ast.Ident); ok && len(e.Args) > 0 && functions[strings.ToUpper(name.Name)] != nil {
			n := m.value(e.Args[0])
			for _, arg := range e.Args[1:] {
				n = functions[strings.ToUpper(name.Name)](n, m.value(arg))
			}
			return n
		}
	}
	return math.NaN()
}

var functions = map[string]func(x, y float64) float64{
	"LEAST": math.Min, "GREATEST": math.Max, "SUM": func(x, y float64) float64 { return x + y },
}

// parametersFor returns the values of a group for a machine.
func parametersFor(group *rdsfsm.DBParameterGroup, m machine) dbagent.Parameters {
	out := dbagent.Parameters{Group: group.Name, Values: map[string]string{}}
	for _, p := range parameters() {
		chosen, ok := group.Parameters[p.name]
		if !ok {
			chosen.Value = p.initial
		}
		if value, valid := p.evaluate(chosen.Value, m); valid && (ok || p.initial != "") {
			out.Values[p.name] = value
		}
		if chosen.Deferred || p.applyType == static {
			out.Deferred = append(out.Deferred, p.name)
		}
	}
	return out
}
