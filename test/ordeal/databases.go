package main

import (
	"context"
	"fmt"
	"strconv"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/rds"
	"github.com/aws/aws-sdk-go-v2/service/rds/types"
)

// The ordeal runs no guests, so it writes only records of RDS.

func createParameterGroup(ctx context.Context, cfg aws.Config, number int) error {
	client, name := rds.NewFromConfig(cfg), new(fmt.Sprint("ordeal-", number))
	_, err := client.CreateDBParameterGroup(ctx, &rds.CreateDBParameterGroupInput{
		DBParameterGroupName: name, DBParameterGroupFamily: new("postgres17"), Description: name,
	})
	if err != nil && codeOf(err) != "DBParameterGroupAlreadyExists" {
		return err
	}
	_, err = client.ModifyDBParameterGroup(ctx, &rds.ModifyDBParameterGroupInput{DBParameterGroupName: name, Parameters: []types.Parameter{
		{ParameterName: new("lock_timeout"), ParameterValue: new(strconv.Itoa(number)), ApplyMethod: types.ApplyMethodImmediate},
	}})
	return err
}

func checkParameterGroup(ctx context.Context, cfg aws.Config, number int) error {
	out, err := rds.NewFromConfig(cfg).DescribeDBParameters(ctx, &rds.DescribeDBParametersInput{
		DBParameterGroupName: new(fmt.Sprint("ordeal-", number)), Source: new("user"),
	})
	if err != nil {
		return fmt.Errorf("parameter group %d: %w", number, err)
	}
	if len(out.Parameters) != 1 || *out.Parameters[0].ParameterValue != strconv.Itoa(number) {
		return fmt.Errorf("parameter group %d has lost its value", number)
	}
	return nil
}
