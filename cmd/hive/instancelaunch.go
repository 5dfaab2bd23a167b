package main

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/urfave/cli/v2"

	"hive/internal/awscall"
	"hive/internal/imagecatalog"
)

type launchOptions struct {
	target                 imageTarget
	name, size, from, user string
	identity               string
	ssh                    bool
	timeout                time.Duration
}

func instanceLaunchCommand() *cli.Command {
	var o launchOptions
	return &cli.Command{
		Name: "launch", Usage: "launch an instance that accepts your SSH key", ArgsUsage: "NAME:VERSION|AMI",
		Description: `Imports your public key, creates a security group for SSH, and launches a pulled image in the
default VPC. Later launches reuse the key pair and the group. For other options, use
"aws ec2 run-instances".
` + imageTargetHelp + `
Examples:
  hive instance launch debian:12 --profile hive --ssh
  hive instance launch ami-0123456789abcdef0 --user rocky --type m5.large --allow-ssh-from 192.0.2.0/24`,
		Flags: append(o.target.flags(),
			&cli.StringFlag{Name: "name", Usage: "`NAME` tag of the instance (default: the image)", Destination: &o.name},
			&cli.StringFlag{Name: "type", Value: "t3.micro", Usage: "instance `TYPE`", Destination: &o.size},
			&cli.StringFlag{Name: "identity", Usage: "private key `FILE`; the public key is read from FILE.pub",
				DefaultText: "~/.ssh/id_ed25519 or ~/.ssh/id_rsa", Destination: &o.identity},
			&cli.StringFlag{Name: "user", Usage: "login `USER` (default: the catalog's, or ec2-user)", Destination: &o.user},
			&cli.StringFlag{Name: "allow-ssh-from", Value: "0.0.0.0/0", Usage: "`CIDR` that may reach port 22",
				Destination: &o.from},
			&cli.BoolFlag{Name: "ssh", Usage: "wait for the SSH server and log in", Destination: &o.ssh},
			timeoutFlag(&o.timeout, 10*time.Minute),
		),
		Action: func(c *cli.Context) error { return runLaunch(c, o) },
	}
}

type launchAnswer struct {
	ID     string   `json:"instance_id"`
	Public string   `json:"public_address,omitempty"`
	SSH    []string `json:"ssh_command"`
}

func runLaunch(c *cli.Context, o launchOptions) error {
	if err := arguments(c, 1, 1); err != nil {
		return err
	}
	if from, err := netip.ParsePrefix(o.from); err != nil || !from.Addr().Is4() {
		return usagef("invalid --allow-ssh-from %q: expected an IPv4 range, such as 192.0.2.0/24", o.from)
	}
	identity, publicKey, err := findIdentity(o.identity)
	if err != nil {
		return err
	}
	client, err := o.target.client(c)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(c.Context, o.timeout)
	defer cancel()
	id, err := o.launch(ctx, client.ec2, c.Args().First(), publicKey)
	if err != nil {
		return err
	}
	out := outputOf(c)
	out.say("Waiting for %s to start.", id)
	a := launchAnswer{ID: id}
	if a.Public, err = awaitRunning(ctx, client.ec2, id); err != nil {
		return fmt.Errorf("%s is not running: %w", id, err)
	}
	a.SSH = sshCommand(identity, cmp.Or(o.user, "ec2-user"), id, a.Public)
	err = out.answer(a, func(w io.Writer) {
		fmt.Fprintf(w, "%s is running. When it has booted, log in with:\n ", id)
		for _, word := range a.SSH {
			fmt.Fprint(w, " ", shellQuote(word))
		}
		fmt.Fprintln(w)
	})
	if err != nil || !o.ssh {
		return err
	}
	if a.Public == "" {
		return errors.New("the instance has no public address: run that command on a node, or ask the operator to add " +
			"addresses with `hive network pool add`")
	}
	out.say("Waiting for SSH at %s.", a.Public)
	return execSSH(ctx, a.Public, a.SSH)
}

// launch returns the ID of the new instance. It checks the image, type and permission before it creates anything.
func (o *launchOptions) launch(ctx context.Context, api *ec2.Client, image string, publicKey []byte) (string, error) {
	in := &ec2.RunInstancesInput{
		ImageId: &image, InstanceType: types.InstanceType(o.size), MinCount: aws.Int32(1), MaxCount: aws.Int32(1),
		TagSpecifications: nameTag(types.ResourceTypeInstance, cmp.Or(o.name, image)),
	}
	hint := ""
	if !strings.HasPrefix(image, "ami-") {
		sizes, err := api.DescribeInstanceTypes(ctx,
			&ec2.DescribeInstanceTypesInput{InstanceTypes: []types.InstanceType{in.InstanceType}})
		if err != nil {
			return "", err
		}
		if len(sizes.InstanceTypes) == 0 {
			return "", usagef("the cluster does not offer %s: choose another --type", o.size)
		}
		archs := sizes.InstanceTypes[0].ProcessorInfo.SupportedArchitectures
		entry, err := imagecatalog.Outline(image, string(archs[len(archs)-1]))
		if err != nil {
			return "", usagef("%v", err)
		}
		in.ImageId, o.user = new("resolve:ssm:"+entry.HiveParameter(entry.Arch)), cmp.Or(o.user, entry.User)
		hint = fmt.Sprintf("; if the image is missing, run `hive image pull %s --arch %s` on a node", image, entry.Arch)
	}
	trial := *in
	trial.DryRun = new(true)
	if _, err := api.RunInstances(ctx, &trial); awscall.Ignore(err, "DryRunOperation") != nil {
		return "", fmt.Errorf("%w%s", err, hint)
	}
	sum := sha256.Sum256(publicKey)
	in.KeyName = new(fmt.Sprintf("ssh-%x", sum[:8]))
	_, err := api.ImportKeyPair(ctx, &ec2.ImportKeyPairInput{KeyName: in.KeyName, PublicKeyMaterial: publicKey})
	if awscall.Ignore(err, "InvalidKeyPair.Duplicate") != nil {
		return "", err
	}
	in.SecurityGroups = []string{"ssh-from-" + o.from}
	if err := allowSSH(ctx, api, in.SecurityGroups[0], o.from); err != nil {
		return "", err
	}
	out, err := api.RunInstances(ctx, in)
	if err != nil {
		return "", err
	}
	return *out.Instances[0].InstanceId, nil
}

// allowSSH creates or completes a security group in the default VPC.
func allowSSH(ctx context.Context, api *ec2.Client, group, from string) error {
	_, err := api.CreateSecurityGroup(ctx,
		&ec2.CreateSecurityGroupInput{GroupName: &group, Description: new("Created by hive instance launch")})
	if awscall.Ignore(err, "InvalidGroup.Duplicate") != nil {
		return err
	}
	_, err = api.AuthorizeSecurityGroupIngress(ctx, &ec2.AuthorizeSecurityGroupIngressInput{
		GroupName: &group, IpProtocol: new("tcp"), FromPort: aws.Int32(22), ToPort: aws.Int32(22), CidrIp: &from,
	})
	return awscall.Ignore(err, "InvalidPermission.Duplicate")
}

// awaitRunning returns the public address of an instance, if any, once it runs.
func awaitRunning(ctx context.Context, api *ec2.Client, id string) (string, error) {
	for {
		out, err := api.DescribeInstances(ctx, &ec2.DescribeInstancesInput{InstanceIds: []string{id}})
		if err != nil {
			return "", err
		}
		switch i := out.Reservations[0].Instances[0]; {
		case i.State.Name == types.InstanceStateNameRunning:
			return aws.ToString(i.PublicIpAddress), nil
		case i.State.Name != types.InstanceStateNamePending && i.StateReason != nil:
			return "", errors.New(aws.ToString(i.StateReason.Message))
		}
		select {
		case <-ctx.Done():
			return "", ctx.Err()
		case <-time.After(time.Second):
		}
	}
}
