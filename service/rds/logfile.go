package rds

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/rds"
	"github.com/aws/aws-sdk-go-v2/service/rds/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/service/rds/dbagent"
)

const (
	logDirectory = "error/"
	maxLogLines  = 10_000
)

func errNotReady(name string) error {
	return bad("DBInstanceNotReady", "The log files of %s cannot be read while it is not running.", name)
}

func (s *Service) logsOf(ctx context.Context, c *principal.Caller, name string) (dbagent.Client, []dbagent.LogFile, error) {
	var x site
	err := s.steps.Read(ctx, func(v *fsm.View) error {
		db, err := instances.find(v, s.scope(c), name)
		if err == nil {
			x = siteOf(v, db)
		}
		return err
	})
	if err != nil {
		return dbagent.Client{}, nil, err
	}
	agent, err := s.agentOf(x)
	if err != nil {
		return agent, nil, err
	}
	if x.guest.State == fsm.InstanceRunning {
		if logs, err := agent.Logs(ctx); err == nil {
			return agent, logs.Files, nil
		}
	}
	return agent, nil, errNotReady(x.Name)
}

// DescribeDBLogFiles lists PostgreSQL's log files.
func (s *Service) DescribeDBLogFiles(
	ctx context.Context, c *principal.Caller, in *sdk.DescribeDBLogFilesInput,
) (*sdk.DescribeDBLogFilesOutput, error) {
	_, files, err := s.logsOf(ctx, c, *in.DBInstanceIdentifier)
	if err != nil {
		return nil, err
	}
	files = slices.DeleteFunc(files, func(f dbagent.LogFile) bool {
		return !strings.Contains(logDirectory+f.Name, aws.ToString(in.FilenameContains)) ||
			f.Written.UnixMilli() < aws.ToInt64(in.FileLastWritten) || f.Size < aws.ToInt64(in.FileSize)
	})
	files, next, err := page(s, query{marker: in.Marker, max: in.MaxRecords}, files, func(f dbagent.LogFile) string { return f.Name })
	return &sdk.DescribeDBLogFilesOutput{Marker: next, DescribeDBLogFiles: operation.Each(files, func(f dbagent.LogFile) types.DescribeDBLogFilesDetails {
		return types.DescribeDBLogFilesDetails{LogFileName: new(logDirectory + f.Name), Size: &f.Size, LastWritten: new(f.Written.UnixMilli())}
	})}, err
}

// DownloadDBLogFilePortion returns the lines of a log file from a marker on, or without one its last lines.
func (s *Service) DownloadDBLogFilePortion(
	ctx context.Context, c *principal.Caller, in *sdk.DownloadDBLogFilePortionInput,
) (*sdk.DownloadDBLogFilePortionOutput, error) {
	agent, files, err := s.logsOf(ctx, c, *in.DBInstanceIdentifier)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(files, func(f dbagent.LogFile) bool { return logDirectory+f.Name == *in.LogFileName })
	if i < 0 {
		return nil, protocol.Errorf(http.StatusNotFound, "DBLogFileNotFoundFault", "DBLog File: %.255s, is not found on the DB instance", *in.LogFileName)
	}
	from := dbagent.LogPosition{File: files[i].Name, Offset: max(files[i].Size-dbagent.MaxLogPortion, 0)}
	if in.Marker != nil {
		if from.Offset, err = strconv.ParseInt(*in.Marker, 10, 64); err != nil || from.Offset < 0 {
			return nil, s.steps.Service.BadPage
		}
	}
	text, err := agent.ReadLog(ctx, from, dbagent.MaxLogPortion)
	if err != nil {
		return nil, errNotReady(*in.DBInstanceIdentifier)
	}
	lines, most := slices.Collect(bytes.Lines(wholeLines(text))), maxLogLines
	if n := int(aws.ToInt32(in.NumberOfLines)); n > 0 {
		most = min(n, most)
	}
	if in.Marker != nil {
		lines = lines[:min(len(lines), most)]
	}
	end := from.Offset + int64(len(bytes.Join(lines, nil)))
	return &sdk.DownloadDBLogFilePortionOutput{
		LogFileData: new(strings.ToValidUTF8(string(bytes.Join(lines[max(len(lines)-most, 0):], nil)), "\uFFFD")),
		Marker:      new(fmt.Sprint(end)), AdditionalDataPending: new(end < files[i].Size && len(lines) > 0),
	}, nil
}

// wholeLines cuts off an incomplete last line, unless it is the only one.
func wholeLines(text []byte) []byte {
	if end := bytes.LastIndexByte(text, '\n'); end >= 0 {
		return text[:end+1]
	}
	return text
}
