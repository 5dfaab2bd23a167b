package qga

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"hive/internal/bubble"
)

// freezeWith freezes a guest that responds to each request with the next text. ID stands for the request's id.
func freezeWith(t *testing.T, responses ...string) (count int64, err error) {
	bubble.Test(t, func(t *testing.T) {
		ours, theirs := net.Pipe()
		go func() {
			requests := bufio.NewScanner(theirs)
			for n := 0; requests.Scan() && n < len(responses); n++ {
				id := regexp.MustCompile(`\d+`).FindString(requests.Text())
				if _, err := io.WriteString(theirs, strings.ReplaceAll(responses[n], "ID", id)); err != nil {
					return
				}
			}
		}()
		c := newConn(ours)
		defer c.Close()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err = c.sync(ctx); err == nil {
			count, err = c.Freeze(ctx)
		}
	})
	return count, err
}

const synced = "\xff{\"return\": ID}\n"

func TestResponsesToEarlierClientsAreSkipped(t *testing.T) {
	count, err := freezeWith(t, "rn\": 9}\n\xff{\"return\": -1}\n{\"error\": {}}\n"+synced, "{\"return\": 2}\n")
	if count != 2 || err != nil {
		t.Error(count, err)
	}
}

func TestAGuestGetsBoundedTimeAndMemory(t *testing.T) {
	flood := strings.Repeat("x", 2*maxInput)
	for name, c := range map[string]struct {
		responses []string
		want      error
	}{
		"silent":        {nil, os.ErrDeadlineExceeded},
		"silent later":  {[]string{synced}, os.ErrDeadlineExceeded},
		"endless":       {[]string{flood}, io.EOF},
		"endless later": {[]string{synced, flood}, io.EOF},
	} {
		if _, err := freezeWith(t, c.responses...); !errors.Is(err, c.want) {
			t.Errorf("%s: %v", name, err)
		}
	}
	for _, bad := range []string{"null", "{}", `{"return":"x"}`, `{"error":{"desc":"\n` + flood[:9000] + `"}}`} {
		_, err := freezeWith(t, synced, bad+"\n")
		if err == nil || len(err.Error()) > 300 || strings.Contains(err.Error(), "\n") {
			t.Errorf("%.20s: %v", bad, err)
		}
	}
}
