package dbagent

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"time"
)

// logShare is the divisor of the part of the volume that old log files may fill.
const logShare = 10

func logRetention(p Parameters) time.Duration {
	minutes, err := strconv.Atoi(p.Values["rds.log_retention_period"])
	if err != nil {
		return 3 * 24 * time.Hour
	}
	return time.Duration(minutes) * time.Minute
}

func (v *volume) logs() (Logs, error) {
	out := Logs{Exported: v.read().Exported}
	entries, err := os.ReadDir(v.logDir())
	for _, entry := range entries {
		if info, err := entry.Info(); err == nil { // or it was just pruned
			out.Files = append(out.Files, LogFile{entry.Name(), info.Size(), info.ModTime()})
		}
	}
	return out, err
}

func (v *volume) readLog(from LogPosition, size int64) ([]byte, error) {
	f, err := os.OpenInRoot(v.logDir(), from.File)
	if err != nil {
		return nil, err
	}
	text, err := io.ReadAll(io.NewSectionReader(f, from.Offset, min(size, MaxLogPortion)))
	return text, errors.Join(err, f.Close())
}

func (v *volume) setExported(to LogPosition) error {
	if v.read().ID == "" {
		return errWait // the state is not loaded
	}
	return v.update(func(s *state) { s.Exported = to })
}

// pruneLogs deletes the files that are too old or take too much space, except the newest.
func (v *volume) pruneLogs(retention time.Duration) error {
	logs, listing := v.logs()
	size, _, err := v.space()
	if err := errors.Join(listing, err); err != nil {
		return err
	}
	var total int64
	for i := len(logs.Files) - 2; i >= 0; i-- {
		f := logs.Files[i]
		if total += f.Size; total > size/logShare || time.Since(f.Written) > retention {
			err = errors.Join(err, os.Remove(filepath.Join(v.logDir(), f.Name)))
		}
	}
	return err
}

// lastLog returns the end of the newest log file if that was written after a time.
func (v *volume) lastLog(after time.Time) ([]byte, error) {
	logs, err := v.logs()
	if err != nil || len(logs.Files) == 0 {
		return nil, err
	}
	f := logs.Files[len(logs.Files)-1]
	if f.Written.Before(after) {
		return nil, nil
	}
	return v.readLog(LogPosition{f.Name, max(f.Size-tailSize, 0)}, tailSize)
}
