package rds

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"hive/awsd/auth/principal"
	"hive/fsm"
	"hive/internal/reconcile"
	"hive/service/cloudwatch/points"
	"hive/service/rds/dbagent"
	"hive/service/rds/rdsfsm"
)

// Limits of the export of one DB instance's log in one pass. A portion fits into one request of CloudWatch Logs.
const (
	exportPortion  = 512 << 10
	exportPortions = 16
)

// monitor returns the loop that sends logs and metrics to CloudWatch.
func (s *Service) monitor() reconcile.Loop {
	var measured time.Time
	return s.cfg.Controller("rds-monitor", func(ctx context.Context) error {
		minute := s.cfg.Clock().Truncate(time.Minute)
		measure := !minute.Equal(measured)
		measured = minute
		var tasks []task
		err := s.cfg.Control.View(func(v *fsm.View) error {
			for _, db := range rdsfsm.DBInstances.Scan(v, "") {
				if db.Origin == nil && settled(&db) {
					x := siteOf(v, &db)
					report := func(ctx context.Context) error { return s.report(ctx, x, measure) }
					tasks = append(tasks, instances.task(s, &db, db.Rev, false, report))
				}
			}
			return nil
		})
		return errors.Join(err, runAll(ctx, tasks))
	})
}

func (s *Service) report(ctx context.Context, x site, measure bool) error {
	agent, err := s.agentOf(x)
	if err != nil || x.guest.State != fsm.InstanceRunning {
		return err
	}
	if measure {
		err = s.putMetrics(ctx, x, agent)
	}
	if err == nil && slices.Contains(x.LogExports, logType) {
		err = s.exportLogs(ctx, x, agent)
	}
	return err
}

func (s *Service) putMetrics(ctx context.Context, x site, agent dbagent.Client) error {
	seen, err := agent.Status(ctx)
	if err != nil || seen.Usage.Storage == 0 {
		return err
	}
	point := func(name, unit string, value float64) points.Point {
		return points.Point{
			Series: points.Series{
				Account: string(x.Account), Namespace: "AWS/RDS", Name: name,
				Dimensions: []points.Dimension{{Name: "DBInstanceIdentifier", Value: x.Name}},
			},
			Unit: unit, Time: s.cfg.Clock().Unix(), Set: points.Sampled([]points.Value{{Value: value, Count: 1}}),
		}
	}
	err = s.cfg.PutMetrics(ctx, []points.Point{
		point("CPUUtilization", "Percent", min(max(seen.Usage.CPU, 0), 100)),
		point("DatabaseConnections", "Count", float64(seen.Usage.Connections)),
		point("FreeableMemory", "Bytes", float64(seen.Usage.FreeMemory)),
		point("FreeStorageSpace", "Bytes", float64(seen.Usage.FreeStorage)),
	})
	if errors.Is(err, points.ErrOneCopy) {
		return nil
	}
	return err
}

// exportLogs sends what is new in the log files. The guest keeps the position, so a line is repeated only after a failure.
func (s *Service) exportLogs(ctx context.Context, x site, agent dbagent.Client) error {
	logs, err := agent.Logs(ctx)
	if err != nil {
		return err
	}
	at, owner := logs.Exported, principal.RootOf(string(x.Account), s.cfg.Region)
	for range exportPortions {
		i := slices.IndexFunc(logs.Files, func(f dbagent.LogFile) bool { return f.Name > at.File || f.Name == at.File && f.Size > at.Offset })
		if i < 0 {
			break
		}
		if logs.Files[i].Name != at.File {
			at = dbagent.LogPosition{File: logs.Files[i].Name}
		}
		text, err := agent.ReadLog(ctx, at, exportPortion)
		if err != nil {
			return err
		}
		text = wholeLines(text)
		at.Offset += int64(len(text))
		if err := s.cfg.WriteLogs(ctx, owner, "/aws/rds/instance/"+x.Name+"/"+logType, x.Name+".0", s.now(), logEntries(text)); err != nil {
			return err
		}
		if err := agent.SetExported(ctx, at); err != nil {
			return err
		}
	}
	return nil
}

// logEntries splits a log into entries. PostgreSQL indents the further lines of an entry with a tab.
func logEntries(text []byte) (entries []string) {
	rest := strings.ToValidUTF8(string(text), "?")
	start, end := 0, 0
	for line := range strings.Lines(rest) {
		if end += len(line); !strings.HasPrefix(rest[end:], "\t") {
			if entry := strings.TrimSpace(rest[start:end]); entry != "" {
				entries = append(entries, entry)
			}
			start = end
		}
	}
	return entries
}
