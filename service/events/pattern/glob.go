package pattern

import "strings"

func parseGlob(text string) (*Pattern, error) {
	tokens := strings.Split(text, ".")
	for i, t := range tokens {
		switch {
		case t == "":
			return nil, invalid("a subject glob cannot contain an empty token: %q", text)
		case strings.ContainsAny(t, " \t\n\"{}[]"):
			return nil, invalid("%q is neither JSON nor a subject glob", text)
		case t == ">" && i < len(tokens)-1:
			return nil, invalid("> is allowed only at the end of a glob: %q", text)
		case t == ">":
			tokens[i] = "?*"
			tokens = append(tokens, "**")
		}
	}
	return &Pattern{glob: tokens}, nil
}

// matchTokens matches words against a glob. It backtracks only to the last **, so no pattern is slow.
func matchTokens(glob, words []string) bool {
	g, w, backG, backW := 0, 0, -1, 0
	for w < len(words) {
		switch {
		case g < len(glob) && glob[g] == "**":
			backG, backW = g, w
			g++
		case g < len(glob) && matchWord(glob[g], words[w]):
			g, w = g+1, w+1
		case backG >= 0:
			backW++
			g, w = backG+1, backW
		default:
			return false
		}
	}
	for g < len(glob) && glob[g] == "**" {
		g++
	}
	return g == len(glob)
}

// matchWord does the same for the bytes of one word.
func matchWord(glob, word string) bool {
	g, w, backG, backW := 0, 0, -1, 0
	for w < len(word) {
		switch {
		case g < len(glob) && glob[g] == '*':
			backG, backW = g, w
			g++
		case g < len(glob) && (glob[g] == '?' || glob[g] == word[w]):
			g, w = g+1, w+1
		case backG >= 0:
			backW++
			g, w = backG+1, backW
		default:
			return false
		}
	}
	for g < len(glob) && glob[g] == '*' {
		g++
	}
	return g == len(glob)
}
