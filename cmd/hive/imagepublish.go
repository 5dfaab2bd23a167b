package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/urfave/cli/v2"

	"hive/node/admin"
)

func publisherFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "owner-id", Usage: "publish the image under a publisher's AWS account `ID` (operators only)"},
		&cli.StringFlag{Name: "owner-alias",
			Usage: "publish the image under an owner `ALIAS`: amazon or aws-marketplace (operators only)"},
		&cli.StringSliceFlag{Name: "ssm-parameter",
			Usage: "publish the image under a parameter `NAME` below /aws/service/ (operators only)"},
	}
}

// publicationOf returns what publisherFlags ask for, or nil for a private image.
func publicationOf(c *cli.Context, client imageClient) (*admin.ImagePublication, error) {
	p := &admin.ImagePublication{
		OwnerID: c.String("owner-id"), OwnerAlias: c.String("owner-alias"), Parameters: c.StringSlice("ssm-parameter"),
	}
	if p.OwnerID == "" && p.OwnerAlias == "" && len(p.Parameters) == 0 {
		return nil, nil
	}
	if err := p.Validate(); err != nil {
		return nil, usagef("%v", err)
	}
	if client.daemon == nil {
		return nil, usagef("--owner-id, --owner-alias and --ssm-parameter are for operators: " +
			"run the command on a node, with --hive-dir or without AWS credentials")
	}
	return p, nil
}

// publish makes a new image public, or deregisters it if that fails.
func (i imageClient) publish(ctx context.Context, id string, p *admin.ImagePublication) error {
	err := i.daemon.explain(i.daemon.Do(ctx, "POST", "/v1/images/"+id+"/publish", p, nil))
	if err == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abandonWithin)
	defer cancel()
	if _, undo := i.ec2.DeregisterImage(ctx, &ec2.DeregisterImageInput{ImageId: &id}); undo != nil {
		return errors.Join(err, fmt.Errorf("image %s was left behind and must be deregistered manually: %w", id, undo))
	}
	return err
}
